import type { JobCleanOptions, JobHandle, JobState, JobStatus, QueueJobs } from '@trunkline/bus';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { formatDuration } from '../core/time.js';
import { formatJob, jobsTable } from './format.js';
import { type PageOptions, printPage } from './pages.js';
import { rawQueue } from './raw-queue.js';
import { requireTracked, requireTrackedStore } from './tracked.js';

export interface ListOptions extends PageOptions {
  readonly state?: JobState;
  readonly kind?: string;
  readonly tenant?: string;
  readonly set?: string;
}

export interface CleanOptions {
  readonly state: JobCleanOptions['state'];
  /** Milliseconds. */
  readonly olderThan?: number;
}

export async function list(session: Session, name: string, { after, ...filters }: ListOptions): Promise<void> {
  const { jobs, cursor } = await (await jobsOf(session, name)).list({ ...filters, cursor: after });
  printPage(session, { items: jobs, hasMore: cursor !== undefined }, jobsTable);
}

export async function show(session: Session, name: string, id: string): Promise<void> {
  const status = await requireStatus(await jobOf(session, name, id), name);
  session.print.result(status, () => formatJob(status));
}

export async function cancel(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  await requireStatus(job, name);
  await session.confirm(`cancel job ${id} of ${name}`);
  if (!(await job.cancel())) throw await wrongState(job, name, 'only an unfinished job can be cancelled');
  session.print.note(`cancelled job ${id}`);
}

export async function retry(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  if (!(await job.retry())) throw await wrongState(job, name, 'only a failed job can be retried');
  session.print.note(`enqueued job ${id} again`);
}

export async function runNow(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  if (!(await job.runNow())) throw await wrongState(job, name, 'only a delayed job can be run early');
  session.print.note(`job ${id} is available now`);
}

export async function purge(session: Session, name: string): Promise<void> {
  const jobs = await jobsOf(session, name);
  await session.confirm(`cancel every delayed, waiting and retrying job of ${name}`);
  printCancelled(session, name, await jobs.purge());
}

export async function clean(session: Session, name: string, { state, olderThan = 0 }: CleanOptions): Promise<void> {
  const stored = await requireTrackedStore(session, name, 'clean');
  const age = olderThan === 0 ? '' : ` that finished at least ${formatDuration(olderThan)} ago`;
  await session.confirm(`remove the ${state} jobs of ${name}${age}`);
  const removed = await stored.clean({ state, olderThanMs: olderThan });
  session.print.result({ queue: name, removed }, () => `removed ${removed} ${removed === 1 ? 'job' : 'jobs'}`);
}

export function printCancelled({ print }: Session, queue: string, cancelled: number): void {
  print.result({ queue, cancelled }, () => `cancelled ${cancelled} ${cancelled === 1 ? 'job' : 'jobs'}`);
}

export function unknownJob(name: string, id: string): CliError {
  return new CliError(
    `${name} has no job ${escapeControls(id)}: it was never enqueued, or it finished and is no longer kept`,
  );
}

async function jobsOf(session: Session, name: string): Promise<QueueJobs> {
  await requireTracked(session, name);
  return (await session.bus()).jobs(rawQueue(name));
}

async function jobOf(session: Session, name: string, id: string): Promise<JobHandle> {
  await requireTracked(session, name);
  return (await session.bus()).job(rawQueue(name), id);
}

async function requireStatus(job: JobHandle, name: string): Promise<JobStatus> {
  const status = await job.status();
  if (status !== undefined) return status;
  throw unknownJob(name, job.id);
}

async function wrongState(job: JobHandle, name: string, rule: string): Promise<CliError> {
  return new CliError(`job ${job.id} is ${(await requireStatus(job, name)).state}; ${rule}`);
}
