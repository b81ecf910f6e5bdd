import type { JobScope, JobState } from '@trunkline/job-store';
import { channelFor } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { needsJobStore } from '../../core/contracts/job-kinds.js';
import { parsePosition } from '../../core/messages/log-position.js';
import { headerText } from '../../core/messages/message.js';
import { propertyOf } from '../../core/errors/thrown-value.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { JobInspector } from '../../queues/log-store/jobs/job-inspector.js';
import { JobOperator } from '../../queues/log-store/jobs/job-operator.js';
import { filterField } from '../../queues/tracked/job-filters.js';
import { type JobSource, type KnownJob, type ListedJobs, idTaken } from './job-source.js';

const PAGE_SIZE = 1_000;

/** The jobs of a tracked queue of the log-based store. A lookup needs only the right to read the state log. */
export class LoggedJobSource implements JobSource {
  readonly #inspector: JobInspector;
  readonly #operator: JobOperator;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'random' | 'logger'> & {
      readonly signal: AbortSignal;
    },
    private readonly queue: string,
  ) {
    this.#inspector = new JobInspector(deps, queue, Infinity);
    this.#operator = new JobOperator(deps, this.#inspector);
  }

  /** Rejects if the state log cannot be read. */
  load(): Promise<void> {
    return this.#inspector.refresh();
  }

  async find(id: string): Promise<KnownJob | undefined> {
    await this.load();
    const entry = this.#inspector.entry(id);
    if (entry === undefined) return undefined;
    const { state, finishedAtMs, position, run } = entry;
    return {
      state,
      finishedAtMs,
      position,
      keptHeaders: async () => {
        const [message, result] = await Promise.all([this.#inspector.storedMessage(id), this.#inspector.result(id)]);
        return { message: message?.headers, result: result?.headers };
      },
      // The job of an untracked sender has its message id as its enqueue id.
      isAt: ({ origin, enqueueId, messageId }) => origin === position || (enqueueId ?? messageId) === run,
      messageId: () => this.#messageIdAt(position),
      retry: (letter) =>
        this.#operator.retry(id).catch((reason: unknown) => {
          if (letter === undefined || propertyOf(reason, 'code') !== 'PAYLOAD_LOST') throw reason;
          return this.#operator.add(id, letter);
        }),
      remove: () => this.#operator.remove(id),
    };
  }

  async list(filter: JobScope, states: readonly JobState[]): Promise<ListedJobs> {
    const option = filterField(filter);
    if (option !== undefined) throw needsJobStore(this.queue, `selecting jobs by ${option}`);
    await this.load();
    const listed = new Map<string, undefined>();
    for (let cursor: string | undefined = ''; cursor !== undefined;) {
      const page = this.#inspector.list({ state: states, order: 'oldest', limit: PAGE_SIZE, cursor });
      for (const { id } of page.jobs) listed.set(id, undefined);
      cursor = page.cursor;
    }
    return listed;
  }

  async add(id: string, message: OutgoingMessage): Promise<string | undefined> {
    return (await this.#operator.add(id, message)) ? undefined : idTaken(id);
  }

  async #messageIdAt(position: string): Promise<string | undefined> {
    const { channel, partition = 0, offset = 0 } = parsePosition(position) ?? {};
    if (channel !== this.queue && channel !== channelFor(this.queue, 'high')) return undefined;
    const range = { partition, since: { offset }, until: { offset: offset + 1 } };
    for await (const record of readHistory(this.deps, channel, range)) {
      if (record.offset === offset) return headerText(record.headers, HEADER.ceId) || undefined;
    }
    return undefined;
  }
}
