import type { Compression, Offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/kafka-records';
import { SegmentDamage } from './batch-check.js';
import type { TimedOffset } from '../log.js';
import { type ReadRules, readSegment, type SegmentSpan, verifiedBatches } from './segment-read.js';

const SEARCHES_MAX = 5;

/** The records to search: those of `spans` from offset `from` up to `until`. */
export interface TimeSearch {
  readonly spans: readonly SegmentSpan[];
  readonly from: Offset;
  readonly until: Offset;
  readonly rules: ReadRules;
  readonly codecs: Compression;
}

/** Searches from the log's start offset, and retries if the search fails because a segment was removed meanwhile. */
export async function searchFromStart<T>(
  log: { readonly startOffset: Offset },
  search: (start: Offset) => Promise<T>,
): Promise<T> {
  for (let left = SEARCHES_MAX - 1; ; left--) {
    const { startOffset } = log;
    try {
      return await search(startOffset);
    } catch (reason) {
      if (log.startOffset === startOffset || left === 0) throw reason;
    }
  }
}

/**
 * Finds the first record below `until` with a timestamp of at least `timestampMs`. Older segments and batches are
 * skipped by their largest timestamps, and only the remaining batch is decoded and, if necessary, decompressed.
 */
export async function findByTime(search: TimeSearch, timestampMs: number): Promise<TimedOffset | undefined> {
  const { spans, from, until, rules, codecs } = search;
  for (const span of spans) {
    const { segment } = span;
    if (segment.baseOffset >= until) return undefined;
    if (segment.maxTimestamp < timestampMs) continue;
    const near = (await segment.times()).offsetFor(timestampMs);
    for await (const { batch } of verifiedBatches(span, Math.max(near, from), rules)) {
      if (batch.baseOffset >= until) return undefined;
      if (batch.lastOffset < from || batch.maxTimestamp < timestampMs) continue;
      for (const record of batch.recordTimes(codecs)) {
        if (record.offset < from || record.timestampMs < timestampMs) continue;
        if (record.offset >= until) return undefined;
        return { offset: record.offset, timestampMs: record.timestampMs, leaderEpoch: batch.leaderEpoch };
      }
    }
  }
  return undefined;
}

/**
 * Whether the last entry of a segment's time index matches the batch that it points to. Retention and lookups take the
 * segment's largest timestamp from that entry, which has no checksum.
 */
export async function confirmsMaxTimestamp(span: SegmentSpan, rules: ReadRules): Promise<boolean> {
  const { maxTimestamp, maxTimestampOffset: from } = span.segment;
  if (maxTimestamp < 0) return true;
  if (from >= span.endOffset) return false;
  try {
    const { chunk } = await readSegment(span, { from, until: span.endOffset, bytesMax: 0, atLeastOne: true }, rules);
    return chunk.byteLength > 0 && RecordBatch.parse(chunk).maxTimestamp === maxTimestamp;
  } catch (reason) {
    // The batch is damaged rather than the index. A read reports that, and the rest of the log stays available.
    if (reason instanceof SegmentDamage) return true;
    throw reason;
  }
}

/** Finds the first record with the largest timestamp below `until` (KIP-734). */
export async function findLargestTime(search: TimeSearch): Promise<TimedOffset | undefined> {
  let largest = -1;
  for (const { segment } of search.spans) {
    if (segment.baseOffset < search.until) largest = Math.max(largest, segment.maxTimestamp);
  }
  if (largest < 0) return undefined;
  // That record may be outside [from, until) or removed by compaction, in which case the remaining records are scanned.
  return (await findByTime(search, largest)) ?? scanLargest(search);
}

async function scanLargest({ spans, from, until, rules, codecs }: TimeSearch): Promise<TimedOffset | undefined> {
  let best: TimedOffset | undefined;
  for (const span of spans) {
    if (span.segment.baseOffset >= until) break;
    for await (const { batch } of verifiedBatches(span, from, rules)) {
      if (batch.baseOffset >= until) break;
      if (batch.lastOffset < from || batch.maxTimestamp <= (best?.timestampMs ?? -1)) continue;
      for (const { offset, timestampMs } of batch.recordTimes(codecs)) {
        if (offset < from || offset >= until || timestampMs <= (best?.timestampMs ?? -1)) continue;
        best = { offset, timestampMs, leaderEpoch: batch.leaderEpoch };
      }
    }
  }
  return best;
}
