import { JOB_STATES, type JobQuery } from '@trunkline/jobs';
import { ApiError } from '@trunkline/kernel';
import { type DecodedJobCall, JOB_ORDERS } from '@trunkline/protocol';
import type { HostedJob } from '../jobs/job-partition.js';
import { batchOf, jobOf, setOf, tenantOf } from './encoding.js';
import type { CallResult, JobCall } from './job-call.js';
import type { ServedQueue } from './served-queue.js';
import { withinBudget } from './within-budget.js';

type Body<Name extends keyof DecodedJobCall> = NonNullable<DecodedJobCall[Name]>;

export function lookUp(call: JobCall, queue: ServedQueue, { id, withRecord }: Body<'lookup'>): Promise<CallResult> {
  const read = async (): Promise<CallResult> => {
    const job = await queue.jobs.run((jobs) => jobs.lookup(id));
    return job === undefined ? {} : { jobs: [jobOf(job)], ...(withRecord && (await recordOf(call, queue, job))) };
  };
  if (withRecord) return withinBudget(call, queue, read);
  return read().then(async (result) => {
    await call.committed(queue.jobs);
    return result;
  });
}

export function readRecord(call: JobCall, queue: ServedQueue, { offset }: Body<'read'>): Promise<CallResult> {
  return withinBudget(call, queue, async () => {
    const job = await queue.jobs.run((jobs) => jobs.at(offset));
    return job === undefined ? {} : await recordOf(call, queue, job);
  });
}

export function listJobs(call: JobCall, queue: ServedQueue, body: Body<'list'>): Promise<CallResult> {
  const order = JOB_ORDERS[body.order]!;
  const after = order === 'id' ? (body.afterId ?? undefined) : body.afterOffset < 0 ? undefined : body.afterOffset;
  const query: JobQuery = {
    order,
    state: JOB_STATES[body.state],
    kind: body.kind ?? undefined,
    tenant: body.tenant ?? undefined,
    set: body.set ?? undefined,
    prefix: body.prefix ?? undefined,
    limit: body.limit,
    after,
  };
  return withinBudget(call, queue, async () => {
    const page = await queue.jobs.run((jobs) => jobs.list(query));
    return { jobs: page.jobs.map((job) => jobOf(job)), value: page.hasMore ? 1 : 0 };
  });
}

export function listTenants(
  call: JobCall,
  queue: ServedQueue,
  { name, limit, after }: Body<'tenants'>,
): Promise<CallResult> {
  return withinBudget(call, queue, async () => {
    const { items, hasMore } = await queue.jobs.run((jobs) =>
      name === null ? jobs.listTenants({ limit, after: after ?? undefined }) : pageOf(jobs.tenant(name)),
    );
    return { tenants: items.map(tenantOf), value: Number(hasMore) };
  });
}

export function listSets(call: JobCall, queue: ServedQueue, { name, limit, after }: Body<'sets'>): Promise<CallResult> {
  return withinBudget(call, queue, async () => {
    const { items, hasMore } = await queue.jobs.run((jobs) =>
      name === null ? jobs.listSets({ limit, after: after ?? undefined }) : pageOf(jobs.set(name)),
    );
    return { sets: items.map(setOf), value: Number(hasMore) };
  });
}

function pageOf<Item>(item: Item | undefined): { readonly items: readonly Item[]; readonly hasMore: boolean } {
  return { items: item === undefined ? [] : [item], hasMore: false };
}

async function recordOf(call: JobCall, { jobs }: ServedQueue, { payload, offset }: HostedJob): Promise<CallResult> {
  if (payload === undefined) return {};
  const [record] = await jobs.readRecords([payload]);
  if (record === undefined) {
    throw new ApiError('CORRUPT_MESSAGE', `the job at offset ${offset} of ${jobs.partition.name} is unreadable`);
  }
  return { records: batchOf([record], call.components.crc32c).bytes, value: record.timestampMs };
}
