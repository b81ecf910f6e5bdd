import { type FailureDetails, JOB_LIMITS, type JobError, type JobSettlement } from '@trunkline/job-store';
import { JOB_EXCHANGE_LIMITS, JOB_SETTLEMENT_KINDS } from '@trunkline/kafka-protocol';
import { type JobOperation, REQUEST_BYTES } from './job-session.js';

type WireSettlement = NonNullable<JobOperation['settle']>[number];

/** Stands for a broker's memory for one settlement, so that the size of a call also limits their number. */
const SETTLEMENT_BYTES = Math.ceil(REQUEST_BYTES / JOB_LIMITS.batchSizeMax);
const INT32_MAX = 0x7fff_ffff;
const KIND = Object.fromEntries(JOB_SETTLEMENT_KINDS.map((name, code) => [name, code])) as Record<
  (typeof JOB_SETTLEMENT_KINDS)[number],
  number
>;

/** Splits settlements into calls that each fit into a request. */
export function* settlementCalls(
  settlements: readonly JobSettlement[],
): Generator<{ readonly settle: readonly WireSettlement[]; readonly sizeBytes: number }> {
  for (let at = 0; at < settlements.length;) {
    const settle: WireSettlement[] = [];
    let sizeBytes = 0;
    while (at < settlements.length && sizeBytes < REQUEST_BYTES) {
      const encoded = encode(settlements[at++]!);
      settle.push(encoded);
      const textLength = (encoded.error?.text.length ?? 0) + (encoded.stack?.length ?? 0);
      sizeBytes += SETTLEMENT_BYTES + (encoded.result?.length ?? 0) + 3 * textLength;
    }
    yield { settle, sizeBytes };
  }
}

/** Values are brought into range, because a broker that rejected one would reject every repetition of the call. */
function encode(settlement: JobSettlement): WireSettlement {
  const { token } = settlement;
  switch (settlement.kind) {
    case 'complete':
      return { token, kind: KIND.complete, result: settlement.result ?? null };
    case 'fail': {
      const { error, letter = null } = settlement;
      return { token, kind: KIND.fail, error: truncated(error), letter, ...detailsOf(settlement) };
    }
    case 'retry': {
      const { error, failures } = settlement;
      const retry = {
        delayMs: clamp(settlement.delayMs, 0, JOB_EXCHANGE_LIMITS.delayMsMax),
        attempt: clamp(settlement.attempt, 1, INT32_MAX),
        failures:
          failures === undefined
            ? null
            : {
                count: clamp(failures.count, 0, INT32_MAX),
                firstMs: clamp(failures.firstMs, 0, Number.MAX_SAFE_INTEGER),
              },
      };
      return {
        token,
        kind: KIND.retry,
        retry,
        isUnstarted: settlement.hasStarted === false,
        error: error === undefined ? null : truncated(error),
        ...detailsOf(settlement),
      };
    }
    case 'release': {
      const delayMs = clamp(settlement.delayMs ?? 0, 0, JOB_EXCHANGE_LIMITS.delayMsMax);
      const kind = settlement.hasStarted ? KIND.releaseStarted : KIND.release;
      return { token, kind, postpone: delayMs === 0 ? null : { delayMs } };
    }
    case 'expire':
      return { token, kind: KIND.expire };
    case 'repeat':
      return { token, kind: KIND.repeat, repeat: { dueAtMs: clamp(settlement.dueAtMs, 0, Number.MAX_SAFE_INTEGER) } };
  }
}

function detailsOf({ stack = '', maxAttempts = 0 }: FailureDetails): Pick<WireSettlement, 'stack' | 'maxAttempts'> {
  return {
    stack: stack.slice(0, JOB_LIMITS.stackLengthMax),
    maxAttempts: clamp(maxAttempts, 0, JOB_LIMITS.attemptsMax),
  };
}

function truncated({ code, text }: JobError): JobError {
  return {
    code: code.slice(0, JOB_EXCHANGE_LIMITS.errorCodeLengthMax),
    text: text.slice(0, JOB_LIMITS.errorLengthMax),
  };
}

/** Rounds up to an integer in the range. NaN becomes `min`. */
export function clamp(value: number, min: number, max: number = INT32_MAX): number {
  return value > min ? Math.min(Math.ceil(value), max) : min;
}
