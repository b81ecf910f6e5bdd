import { type JobHandle, type JobState, type JobStatus, type QueueJobs, bytes, queue } from '@trunkline/bus';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { formatJob, jobsTable } from './format.js';
import { requireTracked } from './tracked.js';

export interface ListOptions {
  readonly state?: JobState;
  readonly limit: number;
  readonly after?: string;
}

export async function list(session: Session, name: string, { state, limit, after }: ListOptions): Promise<void> {
  const { jobs, cursor } = await (await jobsOf(session, name)).list({ limit, cursor: after, ...(state && { state }) });
  session.print.result(jobs, () => jobsTable(jobs));
  if (cursor !== undefined) session.print.note('there are more jobs; pass the last id as --after');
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
  const cancelled = await jobs.purge();
  session.print.result({ queue: name, cancelled }, () => `cancelled ${cancelled} ${cancelled === 1 ? 'job' : 'jobs'}`);
}

async function jobsOf(session: Session, name: string): Promise<QueueJobs> {
  await requireTracked(session, name);
  return (await session.bus()).jobs(queue(name, bytes(), { tracked: true }));
}

async function jobOf(session: Session, name: string, id: string): Promise<JobHandle> {
  await requireTracked(session, name);
  return (await session.bus()).job(queue(name, bytes(), { tracked: true }), id);
}

async function requireStatus(job: JobHandle, name: string): Promise<JobStatus> {
  const status = await job.status();
  if (status !== undefined) return status;
  throw new CliError(`${name} has no job ${job.id}: it was never enqueued, or it finished and is no longer kept`);
}

async function wrongState(job: JobHandle, name: string, rule: string): Promise<CliError> {
  return new CliError(`job ${job.id} is ${(await requireStatus(job, name)).state}; ${rule}`);
}
