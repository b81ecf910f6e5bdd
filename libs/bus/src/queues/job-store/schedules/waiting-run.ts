import type { EngineQueue, StoredJob } from '../../../core/port/job-store.js';
import { runId } from './runs.js';

const PAGE = { state: 'waiting', limit: 20 } as const;

/** Whether a regular run of a stored schedule is `waiting`. */
export async function hasWaitingRun(stored: EngineQueue, schedule: string): Promise<boolean> {
  const prefix = runId(schedule, '');
  // Manual runs have the prefix too, and so may the runs of a schedule with `@` in its id.
  const isRun = ({ id = '' }: StoredJob): boolean => id.startsWith(prefix) && /^\d+$/.test(id.slice(prefix.length));
  // A list by id also passes the finished runs that are kept, so it is only for a queue with a backlog.
  let page = await stored.list({ ...PAGE, order: 'newest' });
  let after: string | undefined;
  while (page.hasMore && !page.jobs.some(isRun)) {
    page = await stored.list({ ...PAGE, order: 'id', prefix, after });
    after = page.jobs.at(-1)?.id;
  }
  return page.jobs.some(isRun);
}
