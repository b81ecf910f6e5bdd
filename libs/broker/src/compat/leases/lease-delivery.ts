import type { LeaseMember, LeasePartition, RecordDetails } from '@trunkline/coordinator';
import type { Crc32c } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES } from '@trunkline/records';
import type { Partition } from '../../replica/partition.js';
import { type LocatedRecord, type LogSlice, batchesOf } from './log-slice.js';
import type { ResponseBudget } from './response-budget.js';
import type { SliceReader } from './slice-reader.js';

/** Leased records as a response carries them. */
export interface LeaseDelivery {
  readonly count: number;
  readonly batches: Uint8Array;
  readonly details: readonly RecordDetails[];
  /** Set if not even its first record fitted beside those of other partitions. */
  readonly isCrowdedOut?: boolean;
  /** The token of the first record, if there are records. */
  readonly firstFencingToken?: number;
}

export interface DeliverySource {
  readonly partition: Partition;
  readonly state: LeasePartition;
  readonly reader: SliceReader;
  readonly crc32c: Crc32c;
}

export const NO_DELIVERY: LeaseDelivery = { count: 0, batches: new Uint8Array(0), details: [] };

const READ_BYTES = 64 * 1024;
/** The slices that one delivery may refer to. Records of many keys can lie far apart. */
const SLICES_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Reads the records that a member has just acquired. It gives back those that do not fit into `budget`, or all of
 * them if a read fails, and finishes those that the log no longer has.
 */
export async function readAcquired(
  { partition, state, reader, crc32c }: DeliverySource,
  member: LeaseMember,
  acquired: readonly RecordDetails[],
  budget: ResponseBudget,
): Promise<LeaseDelivery> {
  const { attachment } = member;
  const located: LocatedRecord[] = [];
  const details: RecordDetails[] = [];
  const slices = new Set<LogSlice>();
  let slice: LogSlice | undefined;
  let [at, bytes, slicesBytes] = [0, 0, 0];
  let isCrowdedOut = false;
  try {
    for (; at < acquired.length; at++) {
      const record = acquired[at]!;
      const { offset } = record;
      if (offset < partition.log.startOffset) {
        state.accept(member, offset);
        continue;
      }
      if (slice === undefined || offset < slice.from || offset >= slice.end) {
        if (slicesBytes >= SLICES_BYTES_MAX) break;
        const found = reader.sliceAt(offset, READ_BYTES);
        slice = found instanceof Promise ? await found : found;
        // A member that attached again meanwhile has given these records back, and may have acquired them again.
        if (!state.members.isAttached(member, attachment)) return NO_DELIVERY;
        if (offset >= slice.end) break;
        if (!slices.has(slice)) slicesBytes += slice.sizeBytes;
        slices.add(slice);
      }
      const index = slice.indexOf(offset);
      if (slice.offsets[index] !== offset) {
        state.accept(member, offset); // Compaction has removed it.
        continue;
      }
      const previous = located.at(-1);
      const isSameBatch = previous?.slice === slice && slice.headerAt(previous.index) === slice.headerAt(index);
      const headerBytes = isSameBatch ? 0 : BATCH_HEADER_BYTES;
      const recordBytes = headerBytes + slice.endOf(index) - slice.startOf(index) + (record.state?.length ?? 0);
      bytes += recordBytes;
      if (bytes > budget.partitionBytesMax && previous !== undefined) break;
      if (!budget.take(recordBytes)) {
        isCrowdedOut = previous === undefined;
        break;
      }
      located.push({ offset, slice, index });
      if (record.lostCount > 0 || record.state !== null) details.push(record);
    }
  } catch (reason) {
    at = 0;
    throw reason;
  } finally {
    if (state.members.isAttached(member, attachment)) {
      for (; at < acquired.length; at++) state.giveBack(member, acquired[at]!.offset);
    }
  }
  const batches = batchesOf(located.sort(byOffset), crc32c);
  return { count: located.length, batches, details: details.sort(byOffset), isCrowdedOut };
}

function byOffset(left: { readonly offset: number }, right: { readonly offset: number }): number {
  return left.offset - right.offset;
}
