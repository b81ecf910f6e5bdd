import type { Crc32c, Offset } from '@trunkline/kernel';
import type { CompletedTransaction } from '../transactions/transaction-tracker.js';
import type { BatchMetadata, ProducerEntry } from './producer-entry.js';

/** This differs from Kafka's version 1, which stores only the last batch of each producer. */
const VERSION = 16;
const HEADER_BYTES = 10;
const ENTRY_BYTES = 39;
const BATCH_METADATA_BYTES = 24;
const TRANSACTION_BYTES = 16;

/** The producer state of a log at one offset. */
export interface ProducerSnapshot {
  readonly entries: readonly ProducerEntry[];
  /** The transactions whose markers were not known to be below the high watermark. */
  readonly unreplicated: readonly CompletedTransaction[];
}

/**
 * Encodes a snapshot: the version, a checksum of the rest, the entry count, the entries with their retained batches,
 * and the unreplicated transactions up to the end. A release that does not know the last part ignores it.
 */
export function encodeSnapshot(
  entries: Iterable<ProducerEntry>,
  crc32c: Crc32c,
  unreplicated: readonly CompletedTransaction[] = [],
): Uint8Array {
  const all = [...entries];
  const size = all.reduce(
    (sum, { batches: marks }) => sum + ENTRY_BYTES + marks.length * BATCH_METADATA_BYTES,
    HEADER_BYTES + unreplicated.length * TRANSACTION_BYTES,
  );
  const bytes = new Uint8Array(size);
  const view = new DataView(bytes.buffer);
  view.setInt16(0, VERSION);
  view.setInt32(6, all.length);
  let at = HEADER_BYTES;
  for (const entry of all) {
    view.setBigInt64(at, entry.producerId);
    view.setInt16(at + 8, entry.epoch);
    view.setInt32(at + 10, entry.coordinatorEpoch);
    setLong(view, at + 14, entry.currentTxnStartOffset);
    setLong(view, at + 22, entry.lastTimestampMs);
    setLong(view, at + 30, entry.seenAtMs);
    view.setInt8(at + 38, entry.batches.length);
    at += ENTRY_BYTES;
    for (const batch of entry.batches) {
      view.setInt32(at, batch.lastSequence);
      setLong(view, at + 4, batch.lastOffset);
      view.setInt32(at + 12, batch.lastOffset - batch.firstOffset);
      setLong(view, at + 16, batch.timestampMs);
      at += BATCH_METADATA_BYTES;
    }
  }
  for (const { firstOffset, markerOffset } of unreplicated) {
    setLong(view, at, firstOffset);
    setLong(view, at + 8, markerOffset);
    at += TRANSACTION_BYTES;
  }
  view.setUint32(2, crc32c(bytes.subarray(6)));
  return bytes;
}

/** Returns undefined if the bytes are not a valid snapshot. The caller then replays the log from an older one. */
export function decodeSnapshot(bytes: Uint8Array, crc32c: Crc32c): ProducerSnapshot | undefined {
  if (bytes.byteLength < HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getInt16(0) !== VERSION || view.getUint32(2) !== crc32c(bytes.subarray(6))) return undefined;
  const entries: ProducerEntry[] = [];
  let at = HEADER_BYTES;
  for (let count = view.getInt32(6); count > 0; count--) {
    const marks: BatchMetadata[] = [];
    const entry: ProducerEntry = {
      producerId: view.getBigInt64(at),
      epoch: view.getInt16(at + 8),
      coordinatorEpoch: view.getInt32(at + 10),
      currentTxnStartOffset: getLong(view, at + 14),
      lastTimestampMs: getLong(view, at + 22),
      seenAtMs: getLong(view, at + 30),
      batches: marks,
    };
    const batchCount = view.getInt8(at + 38);
    at += ENTRY_BYTES;
    for (let batch = 0; batch < batchCount; batch++, at += BATCH_METADATA_BYTES)
      marks.push(readBatchMetadata(view, at));
    entries.push(entry);
  }
  const unreplicated: CompletedTransaction[] = [];
  for (; at + TRANSACTION_BYTES <= bytes.byteLength; at += TRANSACTION_BYTES) {
    unreplicated.push({ firstOffset: getLong(view, at), markerOffset: getLong(view, at + 8) });
  }
  return { entries, unreplicated };
}

/** The producer id and first offset of each open transaction. */
export function openTransactionsOf(entries: readonly ProducerEntry[]): [bigint, number][] {
  return entries
    .filter(({ currentTxnStartOffset }) => currentTxnStartOffset >= 0)
    .map(({ producerId, currentTxnStartOffset }) => [producerId, currentTxnStartOffset]);
}

function readBatchMetadata(view: DataView, at: number): BatchMetadata {
  const lastSequence = view.getInt32(at);
  const lastOffset = getLong(view, at + 4);
  const delta = view.getInt32(at + 12);
  return {
    lastSequence,
    firstSequence: lastSequence >= delta ? lastSequence - delta : lastSequence - delta + 0x8000_0000,
    lastOffset: lastOffset as Offset,
    firstOffset: (lastOffset - delta) as Offset,
    timestampMs: getLong(view, at + 16),
  };
}

function setLong(view: DataView, at: number, value: number): void {
  view.setBigInt64(at, BigInt.asIntN(64, BigInt(value)));
}

function getLong(view: DataView, at: number): number {
  return Number(view.getBigInt64(at));
}
