import type { JobChange } from '@trunkline/job-store';
import type { BusContext } from '../../../core/context.js';
import { decodePayload } from '../../../core/contracts/decoding.js';
import type { Delivery } from '../../../core/engine.js';
import type { TrunklineError } from '../../../core/errors/error.js';
import type { CallOrder } from '../../tracked/call-order.js';
import type { FailureRecords } from '../../tracked/failure-records.js';
import type { Correction } from '../../tracked/job-correction.js';
import { jobCancelled, jobFailed, jobNotFound } from '../../tracked/job-errors.js';
import type { JobOperations } from '../../queue-backend.js';
import { removeJob } from './job-removal.js';
import type { JobSender } from './job-sender.js';
import { readStatus, requirePayloads } from './job-status.js';
import { type JobEntry, isFinished } from './job-table.js';
import { attachmentKey } from './operations.js';
import { sendAgain } from './send-again.js';
import type { JobListener, StateReader } from './state-reader.js';
import { NO_HEADERS, type StateWriter } from './state-writer.js';
import type { AnyTrackedQueue, JobStatus, JobStatusOptions } from '../../tracked/job-types.js';

export interface JobHandleDependencies extends Pick<BusContext, 'clock' | 'limits' | 'claims' | 'asBuffer'> {
  readonly queue: AnyTrackedQueue;
  readonly reader: StateReader;
  readonly writer: StateWriter;
  readonly sender: JobSender;
  readonly correctionOf: (payload: () => unknown) => Correction;
  readonly failures: FailureRecords;
  readonly order: CallOrder;
}

/** The operations on one job id, through the queue's state log. */
export class LoggedJob implements JobOperations {
  readonly #deps: JobHandleDependencies;

  constructor(
    deps: JobHandleDependencies,
    readonly id: string,
  ) {
    this.#deps = deps;
  }

  async status({ payload = false }: JobStatusOptions = {}): Promise<JobStatus | undefined> {
    const entry = await this.#entry();
    if (payload) requirePayloads(this.#deps.queue, 'status', [entry?.state]);
    return entry && (await readStatus(this.#deps, this.id, entry, payload));
  }

  async result(signal: AbortSignal): Promise<unknown> {
    const { queue, reader } = this.#deps;
    const { state, error, result, run: enqueueId } = await this.#finished(signal);
    if (state === 'cancelled') throw jobCancelled(queue.name, this.id);
    if (error !== null) throw jobFailed(queue.name, this.id, error);
    const codec = queue.result;
    if (codec === undefined || result === null) return undefined;
    const record =
      typeof result === 'string'
        ? inlineRecord(queue.name, result)
        : await reader.attachment(attachmentKey(result.attachment, enqueueId, this.id));
    if (record === undefined) throw this.#notFound();
    return await decodePayload(codec, record, this.#deps);
  }

  change(change: JobChange): Promise<boolean> {
    const { reader, order } = this.#deps;
    if (change === 'cancel') return order.run(this.id, async () => (await reader.count(['cancel', this.id])) > 0);
    return this.#sendAgain(change === 'runNow' ? 'delayed' : 'failed');
  }

  retryWith(payload: () => unknown): Promise<boolean> {
    return this.#sendAgain('failed', this.#deps.correctionOf(payload));
  }

  remove(): Promise<boolean> {
    const { order, failures, queue, reader } = this.#deps;
    reader.unread.delete(this.id);
    const apply = async (): Promise<boolean> => {
      const entry = await this.#entry();
      return entry !== undefined && isFinished(entry) && (await removeJob(this.#deps.reader, this.id, entry));
    };
    return order.run(this.id, () => failures.failedJobs(queue.name).change(this.id, 'remove', apply));
  }

  #sendAgain(state: 'delayed' | 'failed', correct?: Correction): Promise<boolean> {
    const { queue, reader, sender, clock, order, failures } = this.#deps;
    const deps = { sender, clock, attachment: (key: string) => reader.attachment(key) };
    const wasAdded = (enqueueId: string): Promise<boolean> =>
      reader.commit().then(() => reader.table.wasAdded(this.id, enqueueId));
    const job = { queue: queue.name, id: this.id, wasAdded, entry: () => this.#entry() };
    const send = (): Promise<boolean> => sendAgain(deps, job, state, correct);
    if (state === 'delayed') return order.run(this.id, send);
    return order.run(this.id, () => failures.failedJobs(queue.name).retry(this.id, send, correct && (() => correct)));
  }

  async #entry(): Promise<JobEntry | undefined> {
    const { reader } = this.#deps;
    await reader.commit();
    return reader.table.get(this.id);
  }

  async #finished(signal: AbortSignal): Promise<JobEntry> {
    const { reader } = this.#deps;
    const unread = reader.unread.get(this.id);
    await reader.commit();
    signal.throwIfAborted();
    return await new Promise((resolve, reject) => {
      const listener: JobListener = (entry = reader.table.get(this.id) ?? unread?.outcome) => {
        if (entry !== undefined && !isFinished(entry)) return;
        reader.unlisten(this.id, listener);
        reader.unread.read(this.id);
        if (entry === undefined) reject(this.#notFound());
        else resolve(entry);
      };
      signal.addEventListener('abort', () => {
        reader.unlisten(this.id, listener);
        reject(signal.reason);
      });
      reader.listen(this.id, listener);
      listener(undefined);
    });
  }

  #notFound(): TrunklineError {
    const { keepMs, keepCount } = this.#deps.reader.table;
    return jobNotFound(this.#deps.queue.name, this.id, keepMs, keepCount);
  }
}

/** A result that is stored in its operation, as a record. */
export function inlineRecord(channel: string, result: string): Delivery {
  const value = Uint8Array.from(result, (character) => character.charCodeAt(0));
  return { channel, partition: 0, offset: 0, key: null, value, headers: NO_HEADERS, timestampMs: 0, attempt: 1 };
}
