import type { DecoderSettings } from '../core/decoding.js';
import { TrunklineError } from '../core/error.js';
import type { StoredQueue } from '../core/job-store.js';
import type { AnyTrackedQueue, JobListOptions, JobPage, JobStatus } from '../queues/job-types.js';
import { payloadOf, statusOf } from './stored-job.js';

const PAGE_SIZE = 100;
const CONCURRENT_READS = 20;

/** One page of a queue's jobs. In the orders by age, the cursor is the offset of the last job. */
export async function listStoredJobs(
  deps: DecoderSettings & { readonly stored: StoredQueue },
  queue: AnyTrackedQueue,
  { state, kind, tenant, set, order = 'id', payload = false, limit = PAGE_SIZE, cursor = '' }: JobListOptions,
): Promise<JobPage> {
  const { stored } = deps;
  if (order !== 'id' && !(/^\d*$/.test(cursor) && Number.isSafeInteger(Number(cursor))))
    throw new TrunklineError('MISUSE', `${queue.name}: cursor must be that of a previous page in the same order`);
  const after = cursor === '' ? undefined : order === 'id' ? cursor : Number(cursor);
  const page = await stored.list({
    order,
    state,
    kind: typeof kind === 'object' ? kind.kindName : kind,
    tenant,
    set,
    limit,
    after,
  });
  // A job of an untracked sender has no id until a worker receives it.
  const unread = page.jobs.filter(({ id }) => id !== undefined);
  const jobs: JobStatus[] = [];
  while (unread.length > 0) {
    const reads = unread.splice(0, CONCURRENT_READS).map(async (job) => {
      const hasRecord = payload && job.state !== 'completed' && job.state !== 'cancelled';
      const record = hasRecord ? await stored.record(job.offset) : undefined;
      return { ...statusOf(job), ...(record && (await payloadOf(deps, queue, job.kind, record))) };
    });
    jobs.push(...(await Promise.all(reads)));
  }
  const last = page.jobs.at(-1);
  if (!page.hasMore || last === undefined) return { jobs };
  return { jobs, cursor: order === 'id' ? (last.id ?? '') : String(last.offset) };
}
