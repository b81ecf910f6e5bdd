import { type Offset, offset } from '@trunkline/kernel';
import { SegmentDamage } from '../segment/batch-check.js';
import type { EpochCache } from './epoch-cache.js';
import type { LogCheckpoints } from './log-checkpoints.js';
import type { LogDependencies } from '../log-options.js';
import type { LogWriter } from './log-writer.js';
import { restoreProducers } from '../producers/producer-restore.js';
import { encodeSnapshot } from '../producers/producer-snapshot.js';
import type { ProducerState } from '../producers/producer-state.js';
import { scanSegment } from '../recovery/recovery.js';
import { findTruncationPoint, type SegmentChain } from '../segment/segment-chain.js';
import { type ReadRules, spanAt } from '../segment/segment-read.js';
import type { TailCache } from './tail-cache.js';

/** Where a log starts and ends. */
export interface OffsetRange {
  readonly startOffset: Offset;
  readonly endOffset: Offset;
}

/** The internal state of a log that truncation works on. Nothing may be appended during a truncation. */
export interface LogState extends OffsetRange {
  readonly deps: LogDependencies;
  readonly dir: string;
  readonly chain: SegmentChain;
  readonly checkpoints: LogCheckpoints;
  readonly epochs: EpochCache;
  readonly producers: ProducerState;
  readonly writer: LogWriter;
  readonly tail: TailCache;
  readonly rules: ReadRules;
}

/**
 * Removes the batch that contains `to` and everything after it. Epochs that start at the new end are dropped even if no
 * record is removed (KAFKA-10706). The steps are ordered so that a crash after any of them leaves a log that opens.
 */
export async function truncateLog(log: LogState, to: Offset): Promise<OffsetRange> {
  const { chain, checkpoints, epochs, producers, writer, deps, rules } = log;
  await writer.flush(log.endOffset);
  const last = chain.indexFor(to);
  const point =
    to >= log.endOffset ? undefined : await findTruncationPoint(spanAt(chain.all, last, log.endOffset), to, rules);
  const end = point?.end ?? log.endOffset;
  if (epochs.truncateEnd(end)) checkpoints.epochsChanged();
  await checkpoints.writeEpochs();
  if (point === undefined) return log;
  if (checkpoints.recoveryPoint > end) await checkpoints.writeRecoveryPoint(end);
  if (log.startOffset > end) await checkpoints.writeStart(end); // The removed batch contains the start offset.
  await restoreProducers(deps, log.dir, chain.all, last, producers, rules);
  await chain.removeAfter(last);
  await chain.truncateActive(point.position);
  const { active } = chain;
  active.sealed = false;
  const nowMs = deps.clock.nowMs();
  const scan = await scanSegment(active, rules, (batch) => {
    if (batch.hasProducerId) producers.apply(batch, nowMs);
  });
  if (scan.error !== undefined) throw new SegmentDamage(active.path, scan.position, scan.nextOffset, scan.error);
  await active.resume();
  log.tail.truncateTo(end);
  writer.truncated(end);
  return { startOffset: offset(Math.min(log.startOffset, end)), endOffset: end };
}

/**
 * Removes all records and restarts the log at `to`, which must not be below the end offset unless the log is empty.
 * Once the new start offset is durable, a crash has the same result, because opening a log removes everything before
 * its start offset.
 */
export async function restartLog(log: LogState, to: Offset): Promise<OffsetRange> {
  const { chain, checkpoints, epochs, producers, writer } = log;
  await writer.flush(log.endOffset);
  await writer.trim(chain.active);
  if (checkpoints.recoveryPoint > to) await checkpoints.writeRecoveryPoint(to);
  await checkpoints.writeStart(to);
  producers.clear();
  await checkpoints.writeSnapshot(to, encodeSnapshot(producers.entries(), log.deps.crc32c));
  if (epochs.clear()) checkpoints.epochsChanged();
  await checkpoints.writeEpochs();
  log.tail.clear();
  await chain.restartAt(to);
  writer.truncated(to);
  return { startOffset: to, endOffset: to };
}
