import { INTERNAL_ID_PREFIX, JOB_LIMITS, PURGEABLE_STATES, SEAL_PREFIX, carriedHeaders } from '@trunkline/job-store';
import { TrunklineError } from '../../core/errors/error.js';
import { nameInHeaders } from '../../core/jobs/job-names.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import type { ErasedTenant } from '../../queues/feature-types.js';
import { discardTenantLetters } from './discard.js';
import type { GroupFailures } from './group-failures.js';
import { PayloadRemoval } from './payload-removal.js';
import { pollWhile } from './polling.js';

const UNFINISHED_STATES = [...PURGEABLE_STATES, 'running'] as const;
const FINISHED_STATES = ['completed', 'failed', 'cancelled'] as const;

/** See `TenantHandle.erase`. Each step finds its work in what is stored, so a call after a crash does the rest. */
export async function eraseTenant(failures: GroupFailures, stored: EngineQueue, tenant: string): Promise<ErasedTenant> {
  const { deps, queue = '' } = failures;
  // This matches no job. A missing right must show before anything is deleted.
  await stored.clean({ state: 'failed', tenant, olderThanMs: Number.MAX_SAFE_INTEGER });
  // A redrive, a schedule or the end of a set would add jobs, so those go first.
  let deadLetters = await discardTenantLetters(failures, tenant);
  const carriers = await deleteCarriers(stored, tenant);
  const finalJobs = carriers.filter((id) => id.startsWith(SEAL_PREFIX)).length;
  const ranges = await deps.engine.capabilities.admin.offsetRanges(queue);
  const endOffset = ranges.find(({ partition }) => partition === 0)?.end ?? 0;
  const jobs = Object.values(await stored.admin.counts({ tenant })).reduce((sum, count) => sum + count, finalJobs);
  const payloads = new PayloadRemoval(failures);
  const removeJobs = async (): Promise<boolean> => {
    // The tickets are read first, while the store still has the messages.
    await payloads.noteJobs((source) => source.list({ tenant }, UNFINISHED_STATES), { readsLog: false });
    await stored.tenants.eraseJobs(tenant);
    await payloads.noteJobs((source) => source.list({ tenant }, FINISHED_STATES), { readsLog: false });
    await payloads.removeResults();
    for (const state of FINISHED_STATES) await stored.clean({ state, tenant, olderThanMs: 0 });
    const [oldest] = (await stored.list({ order: 'oldest', tenant, limit: 1 })).jobs;
    return oldest === undefined || oldest.offset >= endOffset;
  };
  // A job survives a pass if it is retried meanwhile.
  if (!(await pollWhile(deps.clock, (isDone) => !isDone, removeJobs))) {
    const detail = 'its failed jobs keep being retried; erase the tenant again';
    throw new TrunklineError('OVERLOADED', `${queue}, tenant ${JSON.stringify(tenant)}: ${detail}`);
  }
  deadLetters += await discardTenantLetters(failures, tenant);
  await payloads.noteTenant(tenant, endOffset);
  return {
    schedules: carriers.length - finalJobs,
    jobs,
    deadLetters,
    claims: await payloads.finish({ isErasure: true }),
  };
}

/** Deletes the stored schedules and the seals of sets that would send a job of the tenant, and resolves with their ids. */
async function deleteCarriers(stored: EngineQueue, tenant: string): Promise<string[]> {
  const query = { order: 'id', prefix: INTERNAL_ID_PREFIX, limit: JOB_LIMITS.pageSizeMax, withRecords: true } as const;
  const deleted: string[] = [];
  for (let after: string | undefined, hasMore = true; hasMore;) {
    const page = await stored.list({ ...query, after });
    const deletions = page.jobs.map(async ({ id = '', record: listed }) => {
      const record = listed ?? (await stored.lookup(id, { withRecord: true }))?.record;
      const isOwn = record !== undefined && nameInHeaders(carriedHeaders(record.headers), 'tenant') === tenant;
      if (isOwn && (await stored.change(id, 'cancel'))) deleted.push(id);
    });
    await Promise.all(deletions);
    [after, hasMore] = [page.jobs.at(-1)?.id, page.hasMore];
  }
  return deleted;
}
