import type { JobCleanOptions, JobHandle, JobState, JobStatus, QueueJobs } from '@trunkline/bus';
import type { ContractsOption } from '../contracts/payloads.js';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls, formatFields, quoted } from '../core/table.js';
import { formatDuration } from '../core/time.js';
import { type FilterOptions, filterText, formatJob, jobCount, jobsTable } from './format.js';
import { type PageOptions, printPage } from './pages.js';
import { rawQueue, withKnownLimit } from './raw-queue.js';
import { payloadAsText } from './stored-message.js';
import { requireTracked } from './tracked.js';

export interface ListOptions extends PageOptions, FilterOptions {
  readonly state?: readonly JobState[];
  readonly offset?: number;
  readonly total?: boolean;
}

export interface CleanOptions extends FilterOptions {
  readonly state: JobCleanOptions['state'];
  /** Milliseconds. */
  readonly olderThan?: number;
}

export interface ShowOptions extends ContractsOption {
  readonly payload?: boolean;
}

export async function list(session: Session, name: string, { after, ...query }: ListOptions): Promise<void> {
  const { jobs, cursor, total } = await (await jobsOf(session, name)).list({ ...query, cursor: after });
  const items = jobs.map(withKnownLimit);
  if (total === undefined) return printPage(session, { items, hasMore: cursor !== undefined }, jobsTable);
  session.print.result({ jobs: items, total }, () => jobsTable(items));
  if (!session.print.isJson) session.print.note(`${items.length} of ${jobCount(total)}`);
}

export async function counts(session: Session, name: string, filter: FilterOptions): Promise<void> {
  const byState = await (await jobsOf(session, name)).counts(filter);
  session.print.result(byState, () => formatFields(byState));
}

export async function show(session: Session, name: string, id: string, options: ShowOptions): Promise<void> {
  const status = withKnownLimit(await requireStatus(await jobOf(session, name, id), name));
  const shown = options.payload === true ? await payloadAsText(session, name, id, options) : undefined;
  session.print.result({ ...status, ...shown }, () => formatJob(status, shown));
}

export async function cancel(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  await requireStatus(job, name);
  await session.confirm(`cancel job ${id} of ${name}`);
  if (!(await job.cancel())) throw await wrongState(job, name, 'only an unfinished job can be cancelled');
  session.print.note(`cancelled job ${id}`);
}

export async function remove(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  await requireStatus(job, name);
  await session.confirm(`remove job ${quoted(id)} of ${name}`);
  if (!(await job.remove())) throw await wrongState(job, name, 'only a finished job can be removed');
  session.print.note(`removed job ${quoted(id)}`);
}

export async function runNow(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  if (!(await job.runNow()))
    throw await wrongState(job, name, 'only a delayed job can be run early, or a retrying one in the job store');
  session.print.note(`job ${id} is available now`);
}

export async function purge(session: Session, name: string): Promise<void> {
  const jobs = await jobsOf(session, name);
  await session.confirm(`cancel every delayed, waiting and retrying job of ${name}`);
  printCancelled(session, name, await jobs.purge());
}

export async function clean(session: Session, name: string, options: CleanOptions): Promise<void> {
  const { state, olderThan = 0, ...filter } = options;
  const jobs = await jobsOf(session, name);
  const age = olderThan === 0 ? '' : ` that finished at least ${formatDuration(olderThan)} ago`;
  await session.confirm(`remove the ${state} jobs of ${name}${filterText(filter)}${age}`);
  const removed = await jobs.clean({ ...filter, state, olderThanMs: olderThan, discardDeadLetters: true });
  session.print.result({ queue: name, removed }, () => `removed ${jobCount(removed)}`);
}

export function printCancelled({ print }: Session, queue: string, cancelled: number): void {
  print.result({ queue, cancelled }, () => `cancelled ${jobCount(cancelled)}`);
}

export function unknownJob(name: string, id: string): CliError {
  return new CliError(
    `${name} has no job ${escapeControls(id)}: it was never enqueued, or it finished and is no longer kept`,
  );
}

export async function jobsOf(session: Session, name: string): Promise<QueueJobs> {
  await requireTracked(session, name);
  return (await session.bus()).jobs(rawQueue(name));
}

export async function jobOf(session: Session, name: string, id: string): Promise<JobHandle> {
  await requireTracked(session, name);
  return (await session.bus()).job(rawQueue(name), id);
}

async function requireStatus(job: JobHandle, name: string): Promise<JobStatus> {
  const status = await job.status();
  if (status !== undefined) return status;
  throw unknownJob(name, job.id);
}

export async function wrongState(job: JobHandle, name: string, rule: string): Promise<CliError> {
  return new CliError(`job ${escapeControls(job.id)} is ${(await requireStatus(job, name)).state}; ${rule}`);
}
