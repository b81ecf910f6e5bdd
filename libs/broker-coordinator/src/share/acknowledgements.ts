import { ApiError } from '@trunkline/kernel';

/** What a member reports about a record, with Kafka's codes. `gap` says that the offset has no record. */
export const ACKNOWLEDGE_TYPE = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const;

/** Acknowledgements as a request carries them: one type for all offsets, or one for each. */
export interface AcknowledgementBatch {
  readonly firstOffset: number | bigint;
  readonly lastOffset: number | bigint;
  readonly acknowledgeTypes: readonly number[];
}

/** Consecutive offsets with one acknowledgement type. */
export interface Acknowledgement {
  readonly first: number;
  readonly last: number;
  readonly type: number;
}

/**
 * Validates the batches of one partition and converts them to ranges in offset order.
 *
 * @param mayRenew Whether the request announced renewals (KIP-1222).
 * @throws {ApiError} INVALID_REQUEST
 */
export function parseAcknowledgements(batches: readonly AcknowledgementBatch[], mayRenew: boolean): Acknowledgement[] {
  const ranges: Acknowledgement[] = [];
  let next = 0;
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    const [first, last] = [Number(firstOffset), Number(lastOffset)];
    const invalid = (why: string): ApiError =>
      new ApiError('INVALID_REQUEST', `the acknowledgement of offsets ${firstOffset} to ${lastOffset} ${why}`);
    if (last < first || !Number.isSafeInteger(last)) throw invalid('is not a valid range');
    if (first < next) throw invalid('is negative, out of order or overlaps another');
    if (types.length !== 1 && types.length !== last - first + 1) throw invalid('needs one type, or one per offset');
    for (let at = 0, from = first; at < types.length; at++) {
      const type = types[at]!;
      if (type === types[at + 1]) continue;
      if (type < ACKNOWLEDGE_TYPE.gap || type > ACKNOWLEDGE_TYPE.renew) throw invalid(`has the unknown type ${type}`);
      if (type === ACKNOWLEDGE_TYPE.renew && !mayRenew) throw invalid('is a renewal, but IsRenewAck is not set');
      const to = at === types.length - 1 ? last : first + at;
      ranges.push({ first: from, last: to, type });
      from = to + 1;
    }
    next = last + 1;
  }
  return ranges;
}
