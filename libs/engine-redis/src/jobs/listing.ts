import { type StoredJob, type StoredPage, sumJobCounts } from '@trunkline/bus/engine';
import { JOB_LIMITS, JOB_STATES, type JobQuery, type JobScope, type JobStats, statesOf } from '@trunkline/job-store';
import { readRecord } from '../delivery.js';
import type { Packable, ValueReader } from '../message-pack.js';
import { integerOf, scopeArguments } from './arguments.js';
import type { JobPartition } from './job-partition.js';
import { readCounts, readJob, readList } from './replies.js';
import { partitionStats } from './stats.js';

/** The index by id has no states. It is faster to sort the jobs of a state that has at most this share and number. */
const RARE_STATE_SHARE = 1 / 20;
const RARE_STATE_JOBS = 20_000;

interface Scan {
  readonly jobs: readonly StoredJob[];
  readonly skipped: number;
}

export async function listJobs(partition: JobPartition, query: JobQuery): Promise<StoredPage> {
  const limit = Math.min(integerOf(query.limit), JOB_LIMITS.pageSizeMax);
  const isSorted = query.order === 'id' && !query.prefix && (await hasRareState(partition, query));
  const { jobs, skipped } = await (isSorted ? sortById(partition, query) : scan(partition, query, limit + 1));
  return { jobs: jobs.slice(0, limit), hasMore: jobs.length > limit, ...(skipped > 0 && { skipped }) };
}

/** A scope takes one step for about 1,000 jobs of the partition. */
export async function countJobs(partition: JobPartition, scope: JobScope): Promise<JobStats['counts']> {
  if ((scope.kind ?? scope.tenant ?? scope.set) === undefined) return (await partitionStats(partition)).counts;
  const steps: JobStats['counts'][] = [];
  for (let [from, last] = [1, 0]; from > 0;) {
    const reader = await partition.request('count', [...scopeArguments(scope), from, last]);
    reader.count();
    steps.push(readCounts(reader));
    [from, last] = [reader.integer(), reader.integer()];
  }
  return sumJobCounts(steps);
}

async function hasRareState(partition: JobPartition, query: JobQuery): Promise<boolean> {
  const states = statesOf(query);
  if (states.length === JOB_STATES.length) return false;
  const { counts } = await partitionStats(partition);
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const listed = states.reduce((sum, state) => sum + counts[state], 0);
  return listed <= Math.min(RARE_STATE_JOBS, RARE_STATE_SHARE * total);
}

async function sortById(partition: JobPartition, query: JobQuery): Promise<Scan> {
  const after = Buffer.from(String(query.after ?? ''));
  const { jobs } = await scan(
    partition,
    { ...query, order: 'oldest', after: undefined, skip: 0, withRecords: false },
    2 * RARE_STATE_JOBS,
  );
  const sorted = jobs
    .map((job) => ({ job, id: Buffer.from(job.id ?? '') }))
    .filter(({ id }) => id.compare(after) > 0)
    .toSorted((a, b) => a.id.compare(b.id))
    .map(({ job }) => job);
  const skipped = Math.min(query.skip ?? 0, sorted.length);
  return { jobs: sorted.slice(skipped), skipped };
}

async function scan(partition: JobPartition, query: JobQuery, limit: number): Promise<Scan> {
  const { order, prefix = '', skip = 0, withStacks = false } = query;
  const states = Uint8Array.from(statesOf(query), (state) => JOB_STATES.indexOf(state) + 1);
  const filter = [order, states, ...scopeArguments(query), prefix, Number(withStacks)];
  const jobs: StoredJob[] = [];
  const { channel, partition: index } = partition.keys;
  let unskipped = skip;
  let recordBytes = query.withRecords === true ? JOB_LIMITS.pageRecordBytes : 0;
  for (let from = startOf(query); from !== 0 && jobs.length < limit;) {
    const reader = await partition.request('list', [...filter, limit - jobs.length, unskipped, from, recordBytes]);
    reader.count();
    const byOffset = readJobs(reader, channel);
    from = reader.isAtInteger ? reader.integer() : reader.string();
    [unskipped, recordBytes] = [reader.integer(), reader.integer()];
    const names: string[] = [];
    const runs = readList(reader, () => readList(reader, () => readRecord(reader, channel, index, names)));
    for (const record of runs.flat()) Object.assign(byOffset.get(record.offset)!, { record });
    jobs.push(...byOffset.values());
  }
  return { jobs, skipped: skip - unskipped };
}

/** Reads the jobs of list.lua, by offset. */
function readJobs(reader: ValueReader, channel: string): ReadonlyMap<number, StoredJob> {
  const jobs = new Map<number, StoredJob>();
  let job: StoredJob | undefined;
  for (let left = reader.count(); left > 0;) {
    const isOfSameSpan = reader.isAtInteger;
    job = isOfSameSpan
      ? { ...job!, offset: reader.integer(), id: reader.text() || undefined }
      : readJob(reader, channel);
    jobs.set(job.offset, job);
    left -= isOfSameSpan ? 2 : 1;
  }
  return jobs;
}

/** The previous id, or the first seq. A seq is an offset plus 1. */
function startOf({ order, after, prefix = '' }: JobQuery): Packable {
  const id = String(after ?? '');
  if (order === 'id') return Buffer.from(id).compare(Buffer.from(prefix)) < 0 ? '' : id;
  return order === 'oldest' ? Math.max(1, integerOf(Number(after ?? -1) + 2)) : integerOf(Number(after ?? Infinity));
}
