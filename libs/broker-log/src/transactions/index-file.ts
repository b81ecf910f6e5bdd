import type { Crc32c } from '@trunkline/kernel';
import { ABORTED_ENTRY_BYTES, AbortedTable } from './aborted-table.js';

/** This differs from Kafka's version 0, which has no checksum. */
const VERSION = 16;
const CHECKED_FROM = 6;
const HEADER_BYTES = 42;

/** Identifies the content of a segment up to some offset, so that an index of other content is never used. */
export interface SegmentExtent {
  readonly endOffset: number;
  readonly sizeBytes: number;
  /** The leader epoch of the last batch, or -1. */
  readonly leaderEpoch: number;
}

/** The aborted transactions whose markers are in a segment, from `table.from` to the end of an extent. */
export interface SegmentAborts {
  readonly table: AbortedTable;
  /** No transaction that started below this offset was open at the end of the extent. */
  readonly stableOffset: number;
}

export function encodeIndexFile(
  { table, stableOffset }: SegmentAborts,
  extent: SegmentExtent,
  crc32c: Crc32c,
): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + table.bytes.byteLength);
  const view = new DataView(bytes.buffer);
  view.setInt16(0, VERSION);
  view.setFloat64(6, table.from);
  view.setFloat64(14, extent.endOffset);
  view.setFloat64(22, extent.sizeBytes);
  view.setInt32(30, extent.leaderEpoch);
  view.setFloat64(34, stableOffset);
  bytes.set(table.bytes, HEADER_BYTES);
  view.setUint32(2, crc32c(bytes.subarray(CHECKED_FROM)));
  return bytes;
}

/** Returns `outdated` for an intact file that describes another extent, as after a crash or a compaction. */
export function decodeIndexFile(
  bytes: Uint8Array,
  extent: SegmentExtent,
  crc32c: Crc32c,
): SegmentAborts | 'damaged' | 'outdated' {
  const entryBytes = bytes.byteLength - HEADER_BYTES;
  if (entryBytes < 0 || entryBytes % ABORTED_ENTRY_BYTES !== 0) return 'damaged';
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getInt16(0) !== VERSION || view.getUint32(2) !== crc32c(bytes.subarray(CHECKED_FROM))) return 'damaged';
  const matches =
    view.getFloat64(14) === extent.endOffset &&
    view.getFloat64(22) === extent.sizeBytes &&
    view.getInt32(30) === extent.leaderEpoch;
  if (!matches) return 'outdated';
  const table = new AbortedTable(view.getFloat64(6), new Uint8Array(bytes.subarray(HEADER_BYTES)));
  return { table, stableOffset: view.getFloat64(34) };
}
