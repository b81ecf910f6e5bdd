import { type ErrorCode, TrunklineError } from '@trunkline/bus/engine';
import { KafkaError } from '@trunkline/kafka-client';
import { asError } from '@trunkline/kernel';

const CODES: Readonly<Partial<Record<KafkaError['code'], ErrorCode>>> = {
  CLOSED: 'CLOSED',
  OVERLOADED: 'OVERLOADED',
  MISUSE: 'MISUSE',
  MESSAGE_TOO_LARGE: 'MESSAGE_TOO_LARGE',
  RECORD_LIST_TOO_LARGE: 'MESSAGE_TOO_LARGE',
  // Retrying does not create the topic.
  UNKNOWN_TOPIC_OR_PARTITION: 'ENGINE_REFUSED',
};

/** The protocol has no code for a full job store or disk, so the broker's message identifies it. */
const STORE_FULL = /job store .*is full/;
const DISK_FULL = /the disk is almost full/;

/** Translates a client error: `ENGINE_UNAVAILABLE` if it is temporary, `ENGINE_REFUSED` if it is permanent. */
export function asTrunklineError(reason: unknown): TrunklineError {
  if (reason instanceof TrunklineError) return reason;
  if (!(reason instanceof KafkaError)) return TrunklineError.from(asError(reason), 'ENGINE_UNAVAILABLE');
  const code = CODES[reason.code] ?? (reason.retriable ? 'ENGINE_UNAVAILABLE' : 'ENGINE_REFUSED');
  const about = reason.about === undefined ? '' : `${reason.about}: `;
  const advice = reason.advice === undefined ? '' : `; ${reason.advice}`;
  const detail = about + describeCauses(reason);
  if (reason.code === 'POLICY_VIOLATION' && STORE_FULL.test(detail))
    return new TrunklineError('ENGINE_UNAVAILABLE', detail, { cause: reason, details: { isServerFull: true } });
  const isDiskFull = code === 'ENGINE_UNAVAILABLE' && DISK_FULL.test(detail);
  return new TrunklineError(code, detail + advice, {
    cause: reason,
    ...(isDiskFull && { details: { isServerFull: true } }),
    ...(reason.isLeaderChange && { details: { isLeaderChange: true } }),
  });
}

/**
 * Joins the messages of an error and its causes, down to the root cause such as a certificate, a password or a port.
 */
function describeCauses(error: KafkaError): string {
  const messages = [error.code in CODES ? error.detail : `${error.code}: ${error.detail}`];
  for (let cause = error.cause; cause !== undefined && cause !== null && messages.length < 5;) {
    const text = cause instanceof KafkaError ? cause.detail : asError(cause).message;
    if (text !== '' && !messages.some((known) => known.includes(text))) messages.push(text);
    cause = Reflect.get(asError(cause), 'cause');
  }
  return messages.join(': ');
}
