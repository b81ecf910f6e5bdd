import { FINISHED_STATES } from '../job-states.js';
import { JOB_LIMITS } from '../limits.js';
import { type MachineJob, describeJob } from '../queries.js';
import type { JobTable } from '../table/job-table.js';
import { type OutputRange, rangeIndexAt } from '../table/output-range.js';
import type { JobInfo } from '../types.js';
import type { JobOutput, JobSighting } from '../watch-types.js';
import type { JobImage } from './watch-holds.js';

export interface MachineOutput extends JobOutput<Uint8Array | number> {
  readonly bytes: number;
  /** Its index in an offloaded range. `value` is then the range's handle, and `bytes` the average of its items. */
  readonly indexInRange?: number;
}

/** A job, and the next page of the output that a watcher lacks. */
export interface MachineReport {
  readonly job: MachineJob;
  readonly outputs: readonly MachineOutput[];
  readonly outputCount: number;
  /** False if the watcher knows all of it, and must wait. */
  readonly isNews: boolean;
}

export function hasFinished({ state }: JobInfo): boolean {
  return FINISHED_STATES.includes(state);
}

/** Whether a watch ends with this job. It always does once the job has finished. */
export function differsFrom(job: JobInfo, outputCount: number, seen: JobSighting | undefined): boolean {
  const { offset, state, starts, progress } = job;
  if (seen === undefined || hasFinished(job)) return true;
  if (offset !== seen.offset || outputCount > seen.outputs) return true;
  return state !== seen.state || starts !== seen.starts || progress !== seen.progress;
}

export function imageOf(table: JobTable, slot: number): JobImage {
  const job = describeJob(table, slot);
  return { job, ranges: table.outputs.of(job.offset) };
}

export function reportOf({ job, ranges }: JobImage, seen: JobSighting | undefined): MachineReport {
  const outputs = pageOf(ranges, seen?.offset === job.offset ? seen.outputs : 0);
  const outputCount = ranges.at(-1)?.end ?? 0;
  // Progress is offloaded only after its attempt, so a watcher that knows the state and the starts knows it too.
  const progress = job.offloaded?.progress;
  const compared =
    progress === undefined ? job : { ...job, progress: typeof progress === 'number' ? seen?.progress : progress };
  return { job, outputs, outputCount, isNews: differsFrom(compared, outputCount, seen) };
}

function pageOf(ranges: readonly OutputRange[], from: number): MachineOutput[] {
  const to = from + JOB_LIMITS.pageSizeMax;
  const outputs: MachineOutput[] = [];
  let total = 0;
  for (let at = rangeIndexAt(ranges, from); at < ranges.length && ranges[at]!.position < to; at++) {
    const range = ranges[at]!;
    for (const output of outputsOf(range, Math.max(from, range.position), Math.min(to, range.end))) {
      outputs.push(output);
      if ((total += output.bytes) >= JOB_LIMITS.reportBytesMax) return outputs;
    }
  }
  return outputs;
}

function outputsOf(range: OutputRange, from: number, to: number): MachineOutput[] {
  const { attempt, handle, position } = range;
  if (handle === undefined) return range.items(from, to).map(({ value, bytes }) => ({ attempt, value, bytes }));
  const bytes = Math.ceil(range.bytes / range.count);
  return Array.from({ length: to - from }, (_, at) => ({
    attempt,
    value: handle,
    bytes,
    indexInRange: from - position + at,
  }));
}
