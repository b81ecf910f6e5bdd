import type { JobCleanOptions, JobError } from '../../tracked/job-types.js';
import type { JobEntry } from './job-table.js';
import type { StateReader } from './state-reader.js';
import type { StateWriter } from './state-writer.js';

const CONCURRENT_REMOVALS = 200;
const REMOVED: JobError = { code: 'JOB_NOT_FOUND', text: 'the job was removed' };

interface StateLog {
  readonly reader: StateReader;
  readonly writer: StateWriter;
}

/** Removes a finished job, unless it has changed since `entry` was read. */
export async function removeJob({ reader, writer }: StateLog, id: string, entry: JobEntry): Promise<boolean> {
  if ((await reader.count(['remove', id, entry.run])) === 0) return false;
  await fenceEarlierReleases(writer, id, entry);
  return true;
}

export async function cleanJobs(
  log: StateLog,
  { state, olderThanMs = 0 }: JobCleanOptions,
  nowMs: number,
): Promise<number> {
  await log.reader.commit();
  // Finish times come from the clocks of other processes, which may be ahead.
  const latestMs = olderThanMs === 0 ? Infinity : nowMs - olderThanMs;
  const jobs = [...log.reader.table.finished].filter(
    ([, entry]) => entry.state === state && entry.finishedAtMs <= latestMs,
  );
  let count = 0;
  for (let at = 0; at < jobs.length; at += CONCURRENT_REMOVALS) {
    const removals = jobs.slice(at, at + CONCURRENT_REMOVALS).map(([id, entry]) => removeJob(log, id, entry));
    count += (await Promise.all(removals)).filter(Boolean).length;
  }
  return count;
}

/**
 * Follows a `remove`. An earlier release skips that operation, and could retry the job in its own table only. There, these
 * operations replace it with a failed job that has no message. Where it was removed, their condition fails.
 */
export async function fenceEarlierReleases(writer: StateWriter, id: string, { state, run }: JobEntry): Promise<void> {
  if (state !== 'failed') return;
  const enqueueId = writer.token();
  const { operations, stored } = writer.batch();
  operations.push(['reserve', id, enqueueId, ['failed', run], 0], ['fail', id, enqueueId, '', '', REMOVED]);
  await stored;
}
