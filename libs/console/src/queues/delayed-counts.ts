import { sizeOf, storedRanges } from '@trunkline/bus/internal';
import type { ServerState } from '@trunkline/bus/engine';
import { channelFor } from '@trunkline/kernel';
import type { QueueStats } from './api-types.js';
import type { JobInspectors } from './job-inspectors.js';

/** For the list of queues, the states of this many queues are loaded, and only from logs of up to this many records. */
const LISTED_QUEUES_MAX = 8;
const LISTED_RECORDS_MAX = 10_000;
const DUE_TIMES_MAX = 1_000;

/**
 * Takes the delayed jobs of a tracked queue from its state. The engine's count is too high for it, because the message
 * of a job that was cancelled or run early stays delayed until it is due.
 */
export async function withTrackedDelays<Stats extends QueueStats>(
  inspectors: JobInspectors,
  state: ServerState,
  stats: Stats,
): Promise<Stats> {
  if (!mayBeTooHigh(state, stats)) return stats;
  // The list of the queue's jobs reports why the state is unavailable.
  const inspector = await inspectors.of(stats.name).catch(() => undefined);
  if (inspector === undefined) return stats;
  const { jobs, cursor } = inspector.list({ state: 'delayed', limit: DUE_TIMES_MAX });
  if (cursor !== undefined) return { ...stats, delayed: inspector.counts().delayed };
  const dueTimes = jobs.flatMap(({ times }) => times.dueAtMs ?? []);
  return { ...stats, delayed: jobs.length, nextDueAtMs: jobs.length === 0 ? undefined : Math.min(...dueTimes) };
}

/** Applies {@link withTrackedDelays} to the queues whose state loads quickly. */
export function allWithTrackedDelays(
  inspectors: JobInspectors,
  state: ServerState,
  queues: readonly QueueStats[],
): Promise<QueueStats[]> {
  const isSmall = ({ name }: QueueStats): boolean => {
    const ranges = storedRanges(state.topics.get(channelFor(name, 'jobs')));
    return ranges !== undefined && sizeOf(ranges) <= LISTED_RECORDS_MAX;
  };
  const chosen = new Set(
    queues.filter((stats) => mayBeTooHigh(state, stats) && isSmall(stats)).slice(0, LISTED_QUEUES_MAX),
  );
  return Promise.all(
    queues.map(async (stats) => (chosen.has(stats) ? await withTrackedDelays(inspectors, state, stats) : stats)),
  );
}

/** Only a tracked queue of the log-based store uses a state log. One that was moved has left its log behind. */
function mayBeTooHigh({ topics }: ServerState, { name, delayed, isStored }: QueueStats): boolean {
  return isStored !== true && topics.has(channelFor(name, 'jobs')) && delayed !== 0;
}
