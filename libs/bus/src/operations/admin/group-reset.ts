// The rules by which the CLI and the console reset a group's offsets.
import { channelFor, queueOfWorkers } from '@trunkline/kernel';
import { hiddenChannelProblem } from '../../core/companion-channels.js';
import type { BusContext } from '../../core/context.js';
import type { BusEngine } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { PositionTarget } from '../../core/port/positions.js';
import { replayWarnings } from './replay-warnings.js';

/** A timestamp is in milliseconds since the epoch. */
type ResetTarget = 'earliest' | 'latest' | { readonly offset: number } | { readonly timestampMs: number };

interface PartitionMove {
  readonly topic: string;
  readonly partition: number;
  /** Undefined if the group has no position in the partition. */
  readonly from: number | undefined;
  readonly to: number;
}

/** The retained offset nearest to `target` in each partition of a channel. */
export async function resetOffsets(engine: BusEngine, channel: string, target: ResetTarget): Promise<PositionTarget[]> {
  const offset = target === 'latest' ? Infinity : (offsetOf(target) ?? 0);
  const times = isTime(target) ? { sinceMs: target.timestampMs } : {};
  const ranges = await engine.capabilities.admin.offsetRanges(channel, times);
  return ranges.map(({ partition, start, end }) => ({
    channel,
    partition,
    offset: Math.min(end, Math.max(start, offset)),
  }));
}

/** Paused subscribers that move to a time still handle their unfinished events from before it. Any other reset skips those. */
export function resetKeepsUnfinished(target: ResetTarget, isPaused: boolean): boolean {
  return isPaused && isTime(target);
}

/** The {@link replayWarnings} of a reset. `moves` includes the partitions whose position stays. */
export async function resetWarnings(
  deps: Pick<BusContext, 'engine' | 'clock'>,
  group: string,
  target: ResetTarget,
  moves: readonly PartitionMove[],
): Promise<string[]> {
  const targets = moves.map(({ topic, partition, to }) => ({
    channel: topic,
    partition,
    offset: offsetOf(target) ?? to,
  }));
  return await replayWarnings(deps, { group, targets, ...(isTime(target) && { sinceMs: target.timestampMs }) });
}

/** Why these moves must be rejected, if they skip jobs of a tracked queue. */
export async function skippedJobsProblem(
  group: string,
  moves: readonly PartitionMove[],
  engine: BusEngine,
): Promise<string | undefined> {
  const queue = queueOfWorkers(group);
  if (queue === undefined || moves.every(({ from = 0, to }) => to <= from)) return undefined;
  return await takenJobsProblem(queue, engine);
}

/**
 * Why a tool must not commit past the jobs of a queue on the log-based store, if that queue is tracked. There, only a
 * worker records that a job has finished.
 */
export async function takenJobsProblem(queue: string, engine: BusEngine): Promise<string | undefined> {
  const states = channelFor(queue, 'jobs');
  if (!(await engine.capabilities.hasChannel(states))) {
    const hidden = await hiddenChannelProblem(engine, queue, [states]);
    if (hidden === undefined) return undefined;
    throw new TrunklineError('ENGINE_REFUSED', `cannot check whether ${queue} is a tracked queue: ${hidden}`);
  }
  return `${queue} is a tracked queue, so skipped jobs would stay waiting indefinitely`;
}

function isTime(target: ResetTarget): target is { readonly timestampMs: number } {
  return typeof target === 'object' && 'timestampMs' in target;
}

function offsetOf(target: ResetTarget): number | undefined {
  return typeof target === 'object' && 'offset' in target ? target.offset : undefined;
}
