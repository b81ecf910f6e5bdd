import type { StartingWorker } from '@trunkline/bus/engine';

/** The jobs that a worker takes from the engine's job store. */
export type StoredWork = Pick<StartingWorker, 'queue' | 'kinds'>;

const UNFINISHED = ['retrying', 'waiting', 'running'] as const;

/**
 * Whether the store has jobs for the worker that are due and unfinished. Counting its sends would not tell, because the
 * store delays, skips and cancels jobs without delivering them.
 */
export async function hasUnfinishedJobs({ queue, kinds }: StoredWork): Promise<boolean> {
  const { counts } = await queue.stats();
  if (UNFINISHED.every((state) => counts[state] === 0)) return false;
  // The queue may have jobs of a kind without a handler, or for a paused schedule.
  for (const state of UNFINISHED) {
    const pages = await Promise.all(kinds.map((kind) => queue.list({ order: 'oldest', state, kind, limit: 1 })));
    if (pages.some(({ jobs }) => jobs.length > 0)) return true;
  }
  // A job that has changed its state meanwhile may be in none of the lists.
  const after = (await queue.stats()).counts;
  return UNFINISHED.some((state) => after[state] !== counts[state]);
}
