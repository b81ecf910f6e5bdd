import { JOB_LIMITS } from '@trunkline/jobs';
import { BatchFailed } from '../consume/batches.js';
import type { Handler } from '../consume/intercepted-handler.js';
import { isPromise } from '../core/codec.js';
import { Reject, TrunklineError } from '../core/error.js';
import type { DeliveredMessage } from '../core/message.js';

/** A job's progress as JSON. Throws `MISUSE` for a value that is not JSON or is too long. */
export function progressText(queue: string, value: unknown): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch {
    // Reported below.
  }
  if (text !== undefined && text !== 'null' && text.length <= JOB_LIMITS.progressLengthMax) return text;
  const expected = `a number, string or object of at most ${JOB_LIMITS.progressLengthMax} characters as JSON`;
  throw new TrunklineError('MISUSE', `${queue}: progress must be ${expected}`);
}

/** Records what a handler returns. It does so innermost, because interceptors need not pass a return value on. */
export function capturingResult(handler: Handler): Handler {
  return (payload: never, message: DeliveredMessage) => {
    const returned = handler(payload, message as never);
    if (isPromise(returned)) return returned.then((result) => setResult(message, result));
    return setResult(message, returned);
  };
}

/** Like {@link capturingResult}, for a batch handler. */
export function capturingResults(queue: string, handler: Handler): Handler {
  return async (payloads: never, messages: readonly DeliveredMessage[]) => {
    let results: unknown;
    try {
      results = await handler(payloads, messages as never);
    } catch (reason) {
      if (reason instanceof BatchFailed) messages.forEach((message, at) => setResult(message, reason.results?.[at]));
      throw reason;
    }
    if (!Array.isArray(results) || results.length !== messages.length) {
      throw new Reject(`work ${queue}: a batch handler must return an array with one result for each job`);
    }
    for (const [at, message] of messages.entries()) setResult(message, results[at]);
  };
}

function setResult({ job }: DeliveredMessage, result: unknown): unknown {
  if (job !== undefined) job.result = result;
  return result;
}
