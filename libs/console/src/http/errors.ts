import { TrunklineError } from '@trunkline/bus';
import { KafkaError } from '@trunkline/kafka-client';
import { type Logger, asError, printable } from '@trunkline/kernel';
import type { ErrorBody } from '../core/api-types.js';
import { asMissingRight } from '../core/denial.js';
import { HttpError } from '../core/route.js';

const STATUS_BY_CODE: readonly (readonly [RegExp, number])[] = [
  [/^(MISUSE|DECODE_FAILED|ENCODE_FAILED|INVALID_.*)$/, 400],
  [/_AUTHORIZATION_FAILED$/, 403],
  [/_NOT_FOUND$|^UNKNOWN_TOPIC/, 404],
  [/^(ENGINE_REFUSED|NON_EMPTY_GROUP|UNKNOWN_MEMBER_ID)$/, 409],
  [/_TOO_LARGE$/, 413],
  [/^UNSUPPORTED/, 501],
  [/^CLOSED$/, 503],
  [/TIMED_OUT$/, 504],
];

/** Describes a failure for the client. An unexpected one is logged with its stack, which the client does not get. */
export function toErrorBody(reason: unknown, logger: Logger): ErrorBody {
  const explained = reason instanceof HttpError ? reason : asMissingRight(reason);
  if (explained !== undefined) {
    const { status, message } = explained;
    return { status, message, ...(status === 401 && { code: 'TOKEN_REQUIRED' }) };
  }
  if (reason instanceof TrunklineError || reason instanceof KafkaError) {
    const { code, retriable, message } = reason;
    const status = STATUS_BY_CODE.find(([pattern]) => pattern.test(code))?.[1] ?? (retriable ? 503 : 502);
    return { status, code, message: message.replace(/^\[\w+\] /, '') };
  }
  const { message, stack = message } = asError(reason);
  logger.error('console request failed', { error: printable(stack.replaceAll(/\s*\n\s*/g, ' '), 2_000) });
  return { status: 500, message: "An internal error occurred. The console's log has the details." };
}
