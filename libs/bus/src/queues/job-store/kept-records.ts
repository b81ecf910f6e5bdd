import { JOB_LIMITS } from '@trunkline/job-store';
import { isInternalRecord } from '../../core/jobs/job-names.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import type { EngineQueue, JobRecord } from '../../core/port/job-store.js';
import { jobPosition } from '../../engine-kit/job-positions.js';

/** Two records share a listing if they are at most this many offsets apart, so that few other jobs are listed. */
const GAP_MAX = 50;

export type JobPlace = Pick<JobRecord, 'channel' | 'partition' | 'offset' | 'headers'>;

/**
 * For each record of a queue's channel, whether the store keeps it as the record of a job. The position decides, because
 * an id may be used again, a correction is another record, and a waiting job may have no id yet.
 */
export async function keptRecords(stored: EngineQueue, records: readonly JobPlace[]): Promise<boolean[]> {
  if (stored.keeps !== undefined) return stored.keeps(records);
  const positions = records.map(({ partition, offset }) => jobPosition(partition, offset));
  // Listings omit stored schedules and seals.
  const internal = records.filter(({ headers }) => isInternalRecord(headers));
  const found = await Promise.all([
    ...internal.map(async ({ headers }) => (await stored.lookup(headerText(headers, HEADER.jobId)!))?.offset),
    ...neighbours(positions).map((run) => keptPositions(stored, run)),
  ]);
  const kept = new Set(found.flat());
  return positions.map((position) => kept.has(position));
}

/** Splits positions into ascending runs, each of which one page of jobs can cover. */
function neighbours(positions: readonly number[]): number[][] {
  const runs: number[][] = [];
  for (const position of positions.toSorted((left, right) => left - right)) {
    const run = runs.at(-1);
    if (run && position - run.at(-1)! <= GAP_MAX && position - run[0]! < JOB_LIMITS.pageSizeMax) run.push(position);
    else runs.push([position]);
  }
  return runs;
}

/** A broker scans all jobs for the record of one that it has not just listed, so only listed jobs are asked for. */
async function keptPositions(stored: EngineQueue, run: readonly number[]): Promise<number[]> {
  const [first, last, wanted] = [run[0]!, run.at(-1)!, new Set(run)];
  const after = first === 0 ? undefined : first - 1;
  const { jobs } = await stored.list({ order: 'oldest', after, limit: last - first + 1 });
  const checks = jobs.map(async ({ offset, state, hasRecord }) => {
    if (!wanted.has(offset)) return [];
    const needsRecord = state !== 'completed' && state !== 'cancelled';
    return needsRecord || (hasRecord ?? (await stored.record(offset)) !== undefined) ? [offset] : [];
  });
  return (await Promise.all(checks)).flat();
}
