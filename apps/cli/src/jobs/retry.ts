import { jobOptionsOf } from '@trunkline/bus/engine';
import { UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { type FilterOptions, filterText, jobCount } from './format.js';
import { jobOf, jobsOf, wrongState } from './jobs.js';
import { type PayloadOptions, hasNewPayload, newPayload } from './new-payload.js';
import { rawQueue } from './raw-queue.js';
import { storedMessage } from './stored-message.js';
import { requireTracked } from './tracked.js';

export interface RetryOptions extends FilterOptions, PayloadOptions {
  readonly all?: boolean;
}

const RULE = 'only a failed job can be retried';

export async function retry(
  session: Session,
  name: string,
  id: string | undefined,
  options: RetryOptions,
): Promise<void> {
  const { all, kind, tenant, set } = options;
  const isBulk = (all ?? kind ?? tenant ?? set) !== undefined;
  if (isBulk === (id !== undefined))
    throw new UsageError("pass either a job's id, or --all, --kind, --tenant or --set");
  if (isBulk && hasNewPayload(options)) throw new UsageError("a new payload needs a job's id");
  if (options.contentType !== undefined && !hasNewPayload(options))
    throw new UsageError('--content-type needs --payload or --payload-file');
  if (id === undefined) return await retryAll(session, name, { kind, tenant, set });
  await (hasNewPayload(options) ? retryCorrected(session, name, id, options) : retryUnchanged(session, name, id));
  session.print.note(`enqueued job ${escapeControls(id)} again`);
}

async function retryUnchanged(session: Session, name: string, id: string): Promise<void> {
  const job = await jobOf(session, name, id);
  if (!(await job.retry())) throw await wrongState(job, name, RULE);
}

async function retryCorrected(session: Session, name: string, id: string, options: PayloadOptions): Promise<void> {
  await requireTracked(session, name);
  const headers = (await storedMessage(session, name, id))?.headers;
  if (headers === undefined)
    throw await wrongState(
      await jobOf(session, name, id),
      name,
      'only a failed job with a stored payload can be corrected',
    );
  const { value, contentType, version } = await newPayload(name, headers, options);
  if (contentType === undefined)
    throw new UsageError('the job has no content type; pass --contracts, or --content-type such as application/json');
  const job = (await session.bus()).job(rawQueue(name, jobOptionsOf(headers).kind, { contentType, version }), id);
  if (!(await job.retry({ payload: value }))) throw await wrongState(job, name, RULE);
}

async function retryAll(session: Session, name: string, filter: FilterOptions): Promise<void> {
  const jobs = await jobsOf(session, name);
  const { failed } = await jobs.counts(filter);
  await session.confirm(`retry the failed jobs of ${name}${filterText(filter)}, currently ${failed}`);
  const retried = await jobs.retry(filter);
  session.print.result({ queue: name, retried }, () => `enqueued ${jobCount(retried)} again`);
}
