import { INTERNAL_ID_PREFIX, JOB_LIMITS, SEAL_PREFIX, carriedHeaders } from '@trunkline/job-store';
import { type Clock, sleep } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';
import { nameInHeaders } from '../../core/jobs/job-names.js';
import type { EngineQueue } from '../../core/port/job-store.js';
import type { ErasedTenant } from '../../queues/feature-types.js';
import { discardTenantLetters } from './discard.js';
import type { GroupFailures } from './group-failures.js';
import { pollWhile } from './polling.js';
import { TenantPayloads } from './tenant-payloads.js';

const FINISHED_STATES = ['completed', 'failed', 'cancelled'] as const;
/** An erasure slows its tenant for this long, repeatedly. Unlike a pause, that wait ends by itself after a crash. */
const HOLD_MS = 10_000;

/** See `TenantHandle.erase`. Each step finds its work in what is stored, so a call after a crash does the rest. */
export async function eraseTenant(failures: GroupFailures, stored: EngineQueue, tenant: string): Promise<ErasedTenant> {
  const { deps, queue = '' } = failures;
  // This matches no job. A missing right must show before anything is deleted.
  await stored.clean({ state: 'failed', tenant, olderThanMs: Number.MAX_SAFE_INTEGER });
  // A redrive would add jobs, so the dead letters go first.
  const erased = { schedules: 0, jobs: 0, deadLetters: await discardTenantLetters(failures, tenant) };
  const payloads = new TenantPayloads(failures, tenant);
  /** Resolves with whether a job from before the pass is left, because it was retried meanwhile. */
  const runPass = async (): Promise<boolean> => {
    // A schedule or the end of a set would add jobs too.
    const carriers = await deleteCarriers(stored, tenant);
    const finalJobs = carriers.filter((id) => id.startsWith(SEAL_PREFIX)).length;
    const ranges = await deps.engine.capabilities.admin.offsetRanges(queue);
    const endOffset = ranges.find(({ partition }) => partition === 0)?.end ?? 0;
    erased.schedules += carriers.length - finalJobs;
    erased.jobs += Object.values(await stored.admin.counts({ tenant })).reduce((sum, count) => sum + count, finalJobs);
    await payloads.deleteAll(endOffset);
    await stored.tenants.eraseJobs(tenant);
    await payloads.deleteOfJobs(FINISHED_STATES);
    for (const state of FINISHED_STATES) await stored.clean({ state, tenant, olderThanMs: 0 });
    const [oldest] = (await stored.list({ order: 'oldest', tenant, limit: 1 })).jobs;
    return oldest !== undefined && oldest.offset < endOffset;
  };
  // A run may send until its worker learns of the cancellation. That job cannot start, and the second pass erases it.
  const isLeft = await whileSlowed(deps.clock, stored, tenant, async () => {
    await runPass();
    // A new job can finish during the listing if another call has ended the slowdown. The next pass erases that job, so
    // that none stays without its result.
    await payloads.deleteUnnamedResults();
    return await pollWhile(deps.clock, (isPending) => isPending, runPass);
  });
  if (isLeft) {
    const detail = 'its failed jobs keep being retried; erase the tenant again';
    throw new TrunklineError('OVERLOADED', `${queue}, tenant ${JSON.stringify(tenant)}: ${detail}`);
  }
  erased.deadLetters += await discardTenantLetters(failures, tenant);
  return { ...erased, claims: payloads.count };
}

/** Keeps the tenant's jobs from starting during `action`. If that rejects, they wait for up to `HOLD_MS` more. */
async function whileSlowed<T>(clock: Clock, stored: EngineQueue, tenant: string, action: () => Promise<T>): Promise<T> {
  const slow = (): Promise<boolean> => stored.tenants.change(tenant, { holdMs: HOLD_MS });
  const ended = new AbortController();
  const renew = async (): Promise<void> => {
    for (;;) {
      await sleep(clock, HOLD_MS / 3, ended.signal);
      if (ended.signal.aborted) return;
      await slow().catch(() => {}); // The requests of `action` report an outage.
    }
  };
  await slow();
  const renewing = renew();
  const result = await action().finally(() => (ended.abort(), renewing));
  // A longer wait is not this erasure's, and stays like the tenant's other settings.
  const heldUntilMs = (await stored.tenants.get(tenant))?.settings.heldUntilMs ?? 0;
  if (heldUntilMs <= (await stored.time()) + HOLD_MS) await stored.tenants.change(tenant, { holdMs: null });
  return result;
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
