import type { BatchSpan, OffsetRange } from '@trunkline/broker-coordinator';
import { ApiError, type Offset } from '@trunkline/kernel';
import type { AbortedTransaction, LogRead } from '@trunkline/broker-log';
import { type RecordBatch, batchesIn } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import type { ShareGroupSettings } from './share-group-settings.js';

type Isolation = Pick<ShareGroupSettings, 'readCommitted'>;

/** A batch that has records for the group. */
export interface DeliverableBatch extends BatchSpan {
  readonly batch: RecordBatch;
}

/** One read of the log, as a share group sees it. */
export interface ShareRead {
  readonly batches: readonly DeliverableBatch[];
  /** The offsets without anything to deliver: compacted gaps, transaction markers and aborted records. */
  readonly holes: readonly (readonly [first: number, last: number])[];
  readonly sizeBytes: number;
  readonly nextOffset: number;
}

/** The offset below which a group may read. */
export function visibleEnd(partition: Partition, { readCommitted }: Isolation): number {
  return readCommitted ? partition.lastStableOffset : partition.highWatermark;
}

/** Reads at least one batch, if there is one. Synchronous if the batches are in memory. Throws the log's errors. */
export function readForGroup(
  partition: Partition,
  { readCommitted }: Isolation,
  from: number,
  bytesMax: number,
): ShareRead | Promise<ShareRead> {
  const read = readCommitted
    ? partition.readCommitted(from as Offset, bytesMax, true)
    : partition.read(from as Offset, partition.highWatermark, bytesMax, true);
  return read instanceof Promise ? read.then((result) => classifyRead(result, from)) : classifyRead(read, from);
}

/** Selects the batches of a read that have records to deliver. */
export function classifyRead(
  read: LogRead & { readonly aborted?: readonly AbortedTransaction[] },
  from: number,
): ShareRead {
  const batches: DeliverableBatch[] = [];
  const holes: [number, number][] = [];
  const isAborted = abortedFilter(read.aborted ?? []);
  let next = from;
  for (const chunk of read.chunks) {
    for (const batch of batchesIn(chunk)) {
      if (batch.isControl || batch.recordCount === 0 || isAborted(batch)) continue;
      const { baseOffset, lastOffset } = batch;
      if (baseOffset > next) holes.push([next, baseOffset - 1]);
      batches.push({ baseOffset, lastOffset, batch });
      next = lastOffset + 1;
    }
  }
  if (read.sizeBytes > 0 && read.nextOffset > next) holes.push([next, read.nextOffset - 1]);
  return { batches, holes, sizeBytes: read.sizeBytes, nextOffset: read.nextOffset };
}

/** The filter must be called with batches in offset order. `aborted` is sorted by first offset. */
function abortedFilter(aborted: readonly AbortedTransaction[]): (batch: RecordBatch) => boolean {
  if (aborted.length === 0) return () => false;
  const markerOffsets = new Map<bigint, number>();
  let at = 0;
  return (batch) => {
    if (!batch.isTransactional) return false;
    for (; at < aborted.length && aborted[at]!.firstOffset <= batch.lastOffset; at++) {
      markerOffsets.set(aborted[at]!.producerId, aborted[at]!.lastOffset);
    }
    return batch.baseOffset < (markerOffsets.get(batch.producerId) ?? -1);
  };
}

/** The bytes of the batches that hold any of the ranges. Neighbours in memory become one chunk. */
export function chunksOf(batches: readonly DeliverableBatch[], ranges: readonly OffsetRange[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  let at = 0;
  for (const { baseOffset, lastOffset, batch } of batches) {
    while (at < ranges.length && ranges[at]!.last < baseOffset) at++;
    if (at === ranges.length) break;
    if (ranges[at]!.first > lastOffset) continue;
    const { bytes } = batch;
    const previous = chunks.at(-1);
    if (previous?.buffer === bytes.buffer && previous.byteOffset + previous.byteLength === bytes.byteOffset) {
      const length = previous.byteLength + bytes.byteLength;
      chunks[chunks.length - 1] = new Uint8Array(bytes.buffer, previous.byteOffset, length);
    } else chunks.push(bytes);
  }
  return chunks;
}

/** The offset at which a group without state starts. Throws ApiError OFFSET_NOT_AVAILABLE if it is not known yet. */
export async function initialOffset(
  partition: Partition,
  settings: Isolation & Pick<ShareGroupSettings, 'offsetReset'>,
  nowMs: number,
): Promise<number> {
  const { offsetReset } = settings;
  if (offsetReset === 'earliest') return partition.log.startOffset;
  if (partition.highWatermark < partition.epochStartOffset) {
    throw new ApiError('OFFSET_NOT_AVAILABLE', `the high watermark of ${partition.name} is behind its leader epoch`);
  }
  const end = visibleEnd(partition, settings);
  if (offsetReset === 'latest') return end;
  const found = await partition.log.offsetForTime(Math.max(0, nowMs - offsetReset), end as Offset);
  return found?.offset ?? end;
}
