import { HEADER } from '../../core/messages/headers.js';
import type { StoredJob, EngineQueue } from '../../core/port/job-store.js';
import { headerText } from '../../core/messages/message.js';
import type { OutgoingMessage } from '../../core/port/messages.js';

const GENERATION_SIZE = 10_000;

/** The latest jobs that this process has enqueued with `ifExists: 'after'`. Such a job may not have its id yet. */
export class SentSuccessors {
  /** Message ids by job id. */
  #recent = new Map<string, string | undefined>();
  #older = new Map<string, string | undefined>();

  constructor(private readonly stored: EngineQueue) {}

  add(id: string, { headers }: OutgoingMessage): void {
    if (this.#recent.size >= GENERATION_SIZE) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(id, headerText(headers, HEADER.ceId));
  }

  /** The message id of the job that was sent. */
  get(id: string): string | undefined {
    return this.#recent.get(id) ?? this.#older.get(id);
  }

  /** Call it once the job that was sent cannot be waiting for its id. A later job would count as its predecessor. */
  delete(id: string): void {
    this.#recent.delete(id);
    this.#older.delete(id);
  }

  /** Finds the job that has the id in place of the one that was sent. Returns undefined if none was sent. */
  predecessorOf(id: string, signal: AbortSignal): Promise<StoredJob | undefined> | undefined {
    const sent = this.get(id);
    if (sent === undefined) return undefined;
    return this.stored.lookup(id, { withRecord: true }).then(
      (job) => (job?.record && headerText(job.record.headers, HEADER.ceId) !== sent ? job : undefined),
      // Without the record, any job may be the predecessor. A watch outlasts outages, and needs no right to read.
      async () => (await this.stored.watch(id, undefined, signal))?.job,
    );
  }
}
