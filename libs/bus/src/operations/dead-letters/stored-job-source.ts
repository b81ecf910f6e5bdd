import {
  JOB_HEADER,
  JOB_LIMITS,
  type JobAdmission,
  type JobScope,
  type JobState,
  type LetterPosition,
} from '@trunkline/job-store';
import type { OutgoingMessage } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { positionOf } from '../../core/messages/log-position.js';
import { headerText } from '../../core/messages/message.js';
import type { EngineQueue, StoredJob } from '../../core/port/job-store.js';
import { locateJob } from '../../engine-kit/job-positions.js';
import type { AnyQueue, JobStoreBackend } from '../../queues/queue-backend.js';
import { sightingOf } from '../../queues/job-store/stored-job.js';
import { decodeResult } from '../../queues/job-store/stored-result.js';
import { type JobSource, type KnownJob, type ListedJobs, idTaken } from './job-source.js';
import type { IndexedLetter } from './letter-index.js';

/** The jobs of a queue of the job store. */
export class StoredJobSource implements JobSource {
  constructor(
    private readonly store: JobStoreBackend,
    private readonly queue: string,
    private readonly contract: AnyQueue | undefined,
  ) {}

  async find(id: string): Promise<KnownJob | undefined> {
    const { stored } = this.store.open;
    const job = await stored.lookup(id);
    return job && new KnownStoredJob(stored, this.queue, id, job);
  }

  async time(): Promise<number> {
    return await this.store.open.stored.time();
  }

  async list({ kind, tenant, set }: JobScope, states: readonly JobState[]): Promise<ListedJobs> {
    const { stored } = this.store.open;
    const query = { order: 'oldest', states, kind, tenant, set, limit: JOB_LIMITS.pageSizeMax } as const;
    const listed = new Map<string, KnownJob>();
    for (let after: number | undefined; ;) {
      const { jobs, hasMore } = await stored.list({ ...query, after });
      for (const job of jobs)
        if (job.id !== undefined) listed.set(job.id, new KnownStoredJob(stored, this.queue, job.id, job));
      after = jobs.at(-1)?.offset;
      if (!hasMore || after === undefined) return listed;
    }
  }

  async add(id: string, message: OutgoingMessage): Promise<string | undefined> {
    const cancellation = await cancellationOf(this.store.open.stored, headerText(message.headers, JOB_HEADER.set));
    if (cancellation !== undefined) return cancellation;
    const outcome: { admission?: JobAdmission } = {};
    const onAdmission = (admission: JobAdmission): void => void (outcome.admission = admission);
    const checked = message.headers.has(HEADER.jobId) ? { ...message, onAdmission } : message;
    await this.store.send({ message: checked }, this.contract);
    // The id was free just before, so an unknown admission counts as a success.
    return outcome.admission === 'taken' ? idTaken(id) : undefined;
  }
}

/** This class copies only a few fields of a job, because a retry of all failed jobs holds an instance for each. */
class KnownStoredJob implements KnownJob {
  readonly state: JobState;
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  readonly onlyLetter: LetterPosition | undefined;
  readonly #offset: number;
  readonly #set: string | undefined;

  constructor(
    private readonly stored: EngineQueue,
    private readonly queue: string,
    private readonly id: string,
    job: StoredJob,
  ) {
    this.state = job.state;
    this.startedAtMs = job.startedAtMs;
    this.finishedAtMs = job.finishedAtMs;
    this.onlyLetter = hasOnlyRetriedErrors(job) ? job.letter : undefined;
    this.#offset = job.offset;
    this.#set = job.set;
  }

  get position(): string {
    return positionOf({ channel: this.queue, ...locateJob(this.#offset) });
  }

  isAt({ origin }: IndexedLetter): boolean {
    return origin === this.position;
  }

  async keptHeaders(): ReturnType<KnownJob['keptHeaders']> {
    const { stored, id } = this;
    const job = await stored.lookup(id, { withRecord: true });
    if (job?.offset !== this.#offset) return {};
    // A lookup omits the result. A watch of a completed job has it, and does not wait even if the id is reused meanwhile.
    const report =
      job.state === 'completed' ? await stored.watch(id, sightingOf(job), new AbortController().signal) : undefined;
    const result = report?.job.offset === job.offset ? report.job.result : undefined;
    return {
      message: job.record?.headers,
      result: result?.length ? decodeResult(this.queue, result).headers : undefined,
    };
  }

  async messageId(): Promise<string | undefined> {
    const record = await this.stored.record(this.#offset);
    return record && (headerText(record.headers, HEADER.ceId) || undefined);
  }

  redriveBlocker(): Promise<string | undefined> {
    return cancellationOf(this.stored, this.#set);
  }

  retry(): Promise<boolean> {
    return this.stored.admin.change(this.id, 'retry', { ifFailedAt: this.#offset });
  }

  remove(): Promise<boolean> {
    return this.stored.admin.change(this.id, 'remove', { ifFailedAt: this.#offset });
  }
}

/**
 * Whether each earlier attempt that the store can remember has ended with an error. A worker that stops while it cannot
 * confirm a dead letter gives its job back without one, and the job's next worker cannot tell that from a retry.
 */
function hasOnlyRetriedErrors({ starts, failedAttempts }: StoredJob): boolean {
  const remembered = Math.min(starts - 1, JOB_LIMITS.failedAttemptsMax);
  return remembered === 0 || failedAttempts.at(-remembered)?.attempt === starts - remembered;
}

/** The reason to report for a member of `set`, if that set was cancelled. */
async function cancellationOf(stored: EngineQueue, set: string | undefined): Promise<string | undefined> {
  const status = set ? await stored.sets.get(set) : undefined;
  return status?.isCancelled === true ? `its set "${set}" was cancelled` : undefined;
}
