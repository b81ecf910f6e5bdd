import { JOB_LIMITS, type JobQuery, type JobState } from '@trunkline/job-store';
import type { DecoderSettings } from '../../core/contracts/decoding.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import { filterField, listedStates, scopeOf, totalOf } from '../tracked/job-filters.js';
import { CONCURRENT_PAYLOAD_READS, payloadOf } from '../tracked/job-payload.js';
import type { AnyTrackedQueue, JobFilter, JobListQuery, JobPage, JobStatus } from '../tracked/job-types.js';
import { statusIn } from './stored-job.js';

const PAGE_SIZE = 100;

/** One page of a queue's jobs. In the orders by age, the cursor is the offset of the last job. */
export async function listStoredJobs(
  deps: DecoderSettings & { readonly stored: EngineQueue },
  queue: AnyTrackedQueue,
  options: JobListQuery,
): Promise<JobPage> {
  const { order = 'id', payload = false, limit = PAGE_SIZE, cursor = '', offset } = options;
  const { stored } = deps;
  if (order !== 'id' && !(/^\d*$/.test(cursor) && Number.isSafeInteger(Number(cursor))))
    throw new TrunklineError('MISUSE', `${queue.name}: cursor must be that of a previous page in the same order`);
  const after = cursor === '' ? undefined : order === 'id' ? cursor : Number(cursor);
  const query = { ...scopeOf(options), states: listedStates(options), order, limit, after, withStacks: true };
  const [page, counts] = await Promise.all([
    listJobsFrom(stored, { ...query, withRecords: payload }, offset),
    options.total === true ? countStoredJobs(stored, options) : undefined,
  ]);
  // A job of an untracked sender has no id until a worker receives it.
  const unread = page.jobs.filter(({ id }) => id !== undefined);
  const jobs: JobStatus[] = [];
  while (unread.length > 0) {
    const reads = unread.splice(0, CONCURRENT_PAYLOAD_READS).map(async (job) => {
      const record = payload ? (job.record ?? (await stored.record(job.offset))) : undefined;
      return Object.assign(statusIn(queue, job), record && (await payloadOf(deps, queue, job.kind, record)));
    });
    jobs.push(...(await Promise.all(reads)));
  }
  const last = page.hasMore ? page.jobs.at(-1) : undefined;
  return {
    jobs,
    ...(last && { cursor: order === 'id' ? (last.id ?? '') : String(last.offset) }),
    ...(counts && { total: totalOf(counts, options) }),
  };
}

export async function countStoredJobs(stored: EngineQueue, filter: JobFilter): Promise<Record<JobState, number>> {
  if (filterField(filter) === undefined) return { ...(await stored.stats()).counts };
  return { ...(await stored.admin.counts(scopeOf(filter))) };
}

/**
 * A page that starts `offset` jobs later. The store skips those in steps, each of which returns one job as the cursor
 * for the next. If a store skips none, they are read in pages instead.
 */
export async function listJobsFrom(stored: EngineQueue, query: JobQuery, offset = 0): ReturnType<EngineQueue['list']> {
  let { after } = query;
  for (let left = offset, limit = 1; left > 0;) {
    const step = { ...query, after, limit, skip: left - limit, withStacks: false, withRecords: false };
    const { jobs, hasMore, skipped = 0 } = await stored.list(step);
    const last = jobs.at(-1);
    if (!hasMore || last === undefined) return { jobs: [], hasMore: false };
    after = query.order === 'id' ? last.id : last.offset;
    left -= skipped + jobs.length;
    limit = skipped > 0 ? 1 : Math.min(left, JOB_LIMITS.pageSizeMax);
  }
  return await stored.list({ ...query, after });
}
