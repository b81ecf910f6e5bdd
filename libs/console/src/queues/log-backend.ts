import { type OutgoingMessage } from '@trunkline/bus/engine';
import { JobOperator } from '@trunkline/bus/internal';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import type { JobList, JobMessageLookup, JobView, QueuedMessages } from './api-types.js';
import type { JobInspectors } from './job-inspectors.js';
import { isFiltered } from './job-names.js';
import type {
  Cleaning,
  FoundJob,
  FoundRecord,
  JobAction,
  JobPageQuery,
  JobSelector,
  QueueBackend,
} from './queue-backend.js';
import type { QueueMessages } from './queue-messages.js';

const REMOVALS_PER_STEP = 500;
const PAGE_SIZE = 1_000;

/** A queue of the log-based store. The console replays its state log. */
export class LogBackend implements QueueBackend {
  readonly canEndBackoff = false;

  constructor(
    private readonly context: ConsoleContext,
    private readonly inspectors: JobInspectors,
    private readonly messages: QueueMessages,
    private readonly name: string,
  ) {}

  backlog(signal: AbortSignal): Promise<QueuedMessages> {
    return this.messages.backlog(this.name, signal);
  }

  async list({ states, limit, cursor, offset, ...filter }: JobPageQuery): Promise<JobList> {
    if (isFiltered(filter)) throw needsJobStore(this.name);
    const inspector = await this.inspectors.of(this.name);
    const counts = inspector.counts();
    return { counts, matching: counts, ...inspector.list({ limit, cursor, offset, ...(states && { state: states }) }) };
  }

  async *pages({ states, ...filter }: JobSelector): AsyncGenerator<readonly JobView[]> {
    if (isFiltered(filter)) throw needsJobStore(this.name);
    const jobs = (await this.inspectors.of(this.name)).inOrder((_, state) => states.includes(state));
    for (let at = 0; at < jobs.length; at += PAGE_SIZE) yield jobs.slice(at, at + PAGE_SIZE);
  }

  async statuses(ids: readonly string[]): Promise<readonly JobView[]> {
    const wanted = new Set(ids);
    return (await this.inspectors.of(this.name)).inOrder((id) => wanted.has(id));
  }

  /** This store does not support `ifExists: 'after'`. */
  successors(): Promise<readonly JobView[]> {
    return Promise.resolve([]);
  }

  async job(id: string): Promise<FoundJob | undefined> {
    const inspector = await this.inspectors.of(this.name);
    const job = inspector.job(id);
    return job && { job: { ...job.status, stack: await inspector.stack(id) }, failedAttempts: job.failedAttempts };
  }

  async result(id: string): ReturnType<QueueBackend['result']> {
    return await (await this.inspectors.of(this.name)).result(id);
  }

  async message(id: string, signal: AbortSignal): Promise<JobMessageLookup> {
    return await this.messages.ofJob(await this.inspectors.of(this.name), id, signal);
  }

  async *records(ids: readonly string[], signal: AbortSignal): AsyncGenerator<FoundRecord> {
    yield* this.messages.ofJobs(await this.inspectors.of(this.name), ids, signal);
  }

  tenant(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  async change(id: string, change: JobAction): Promise<boolean> {
    return await (await this.#operator())[change](id);
  }

  async retryWith(id: string, value: Uint8Array): Promise<boolean> {
    return await (await this.#operator()).retry(id, value);
  }

  async clean({ state, olderThanMs }: Cleaning): Promise<number> {
    const [inspector, operator] = [await this.inspectors.of(this.name), await this.#operator()];
    // Finish times come from the clocks of other processes, which may be ahead.
    const latestMs = olderThanMs === 0 ? Infinity : this.context.clock.nowMs() - olderThanMs;
    let removed = 0;
    let cursor: string | undefined;
    do {
      const page = inspector.list({ state, cursor, limit: REMOVALS_PER_STEP });
      const old = page.jobs.filter(({ times }) => (times.finishedAtMs ?? 0) <= latestMs);
      removed += (await Promise.all(old.map(({ id }) => operator.remove(id)))).filter(Boolean).length;
      ({ cursor } = page);
    } while (cursor !== undefined);
    return removed;
  }

  routeTick(tick: OutgoingMessage): OutgoingMessage {
    return tick;
  }

  async #operator(): Promise<JobOperator> {
    return new JobOperator({ ...this.context, random: nodeRandom }, await this.inspectors.of(this.name));
  }
}

export function needsJobStore(queue: string): HttpError {
  const cases =
    'it is on Apache Kafka, its workers own partitions, or it needs "trunkline queues migrate --to job-store"';
  return new HttpError(501, `This is unsupported, because ${queue} is not in the job store: ${cases}.`);
}
