import { JOB_HEADER, JOB_LIMITS, type JobAdmission, type JobScope } from '@trunkline/job-store';
import type { OutgoingMessage } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { locateJob } from '../../engine-kit/job-positions.js';
import type { AnyQueue, JobStoreBackend } from '../../queues/queue-backend.js';
import { type JobSource, type KnownJob, idTaken } from './job-source.js';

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
    if (job === undefined) return undefined;
    const ifFailedAt = locateJob(job.offset);
    const position = `${this.queue}/${ifFailedAt.partition}/${ifFailedAt.offset}`;
    const apply = async (change: 'retry' | 'remove'): Promise<boolean> =>
      await stored.admin.change(id, change, { ifFailedAt });
    return {
      state: job.state,
      startedAtMs: job.startedAtMs,
      finishedAtMs: job.finishedAtMs,
      isAt: ({ origin }) => origin === position,
      messageId: () =>
        stored.record(job.offset).then((record) => record && (headerText(record.headers, HEADER.ceId) || undefined)),
      redriveBlocker: () => this.#cancellationOf(job.set),
      retry: () => apply('retry'),
      remove: () => apply('remove'),
    };
  }

  async time(): Promise<number> {
    return await this.store.open.stored.time();
  }

  async failedIds({ kind, tenant, set }: JobScope): Promise<readonly string[]> {
    const query = { order: 'oldest', state: 'failed', kind, tenant, set, limit: JOB_LIMITS.pageSizeMax } as const;
    const ids: string[] = [];
    for (let after: number | undefined; ;) {
      const { jobs, hasMore } = await this.store.open.stored.list({ ...query, after });
      ids.push(...jobs.flatMap(({ id }) => id ?? []));
      after = jobs.at(-1)?.offset;
      if (!hasMore || after === undefined) return ids;
    }
  }

  async add(id: string, message: OutgoingMessage): Promise<string | undefined> {
    const cancellation = await this.#cancellationOf(headerText(message.headers, JOB_HEADER.set));
    if (cancellation !== undefined) return cancellation;
    const outcome: { admission?: JobAdmission } = {};
    const onAdmission = (admission: JobAdmission): void => void (outcome.admission = admission);
    const checked = message.headers.has(HEADER.jobId) ? { ...message, onAdmission } : message;
    await this.store.send({ message: checked }, this.contract);
    // The id was free just before, so an unknown admission counts as a success.
    return outcome.admission === 'taken' ? idTaken(id) : undefined;
  }

  /** The reason to report for a member of `set`, if that set was cancelled. */
  async #cancellationOf(set: string | undefined): Promise<string | undefined> {
    const status = set ? await this.store.open.stored.sets.get(set) : undefined;
    return status?.isCancelled === true ? `its set "${set}" was cancelled` : undefined;
  }
}
