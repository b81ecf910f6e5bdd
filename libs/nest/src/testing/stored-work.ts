import { INTERNAL_ID_PREFIX, type StartingWorker } from '@trunkline/bus/engine';

/** The jobs that a worker takes from the engine's job store. */
export type StoredWork = Pick<StartingWorker, 'queue' | 'kinds'>;

const UNFINISHED = ['retrying', 'waiting', 'running'] as const;
const LISTED_MAX = 1_000;

/**
 * Whether the store has jobs for the worker that are due and unfinished. Counting its sends would not tell, because the
 * store delays, skips and cancels jobs without delivering them.
 */
export async function hasUnfinishedJobs({ queue, kinds }: StoredWork): Promise<boolean> {
  // A seal or a stored schedule adds its job before it finishes, so it is checked first.
  for (const state of UNFINISHED)
    if ((await queue.list({ order: 'id', prefix: INTERNAL_ID_PREFIX, state, limit: 1 })).jobs.length > 0) return true;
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

/** Whether a job could start but for a limit: it is due, its key is free, and its tenant is neither paused nor slowed. */
export async function hasLimitedJobs({ queue, kinds }: StoredWork, nowMs: number): Promise<boolean> {
  const list = (state: (typeof UNFINISHED)[number]): ReturnType<typeof queue.list> =>
    queue.list({ order: 'oldest', state, limit: LISTED_MAX });
  const keyOf = async (offset: number): Promise<string | undefined> => (await queue.record(offset))?.key?.join();
  const waiting = (await list('waiting')).jobs;
  if (waiting.length === 0) return false;
  const started = [...(await list('retrying')).jobs, ...(await list('running')).jobs];
  const heldKeys = new Set(await Promise.all(started.map(({ offset }) => keyOf(offset))));
  for (const { offset, kind, tenant } of waiting) {
    const [key, info] = [await keyOf(offset), tenant === undefined ? undefined : await queue.tenants.get(tenant)];
    const { isPaused = false, heldUntilMs = 0 } = info?.settings ?? {};
    if (kinds.includes(kind) && (key === undefined || !heldKeys.has(key)) && !isPaused && heldUntilMs <= nowMs)
      return true;
    heldKeys.add(key);
  }
  return false;
}
