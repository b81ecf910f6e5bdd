import type { JobChange } from '@trunkline/jobs';
import type { BusContext } from '../../core/context.js';
import { decodePayload } from '../../core/decoding.js';
import type { Delivery } from '../../core/engine.js';
import type { TrunklineError } from '../../core/error.js';
import { needsJobStore } from '../../core/job-kinds.js';
import type { CallOrder } from '../../queues/call-order.js';
import { jobCancelled, jobFailed, jobNotFound } from '../../queues/job-errors.js';
import type { JobOperations } from '../../queues/queue-store.js';
import { statusOf } from './job-queries.js';
import type { JobSender } from './job-sender.js';
import { type JobEntry, isFinished } from './job-table.js';
import { attachmentKey } from './operations.js';
import { sendAgain } from './send-again.js';
import type { JobListener, StateReader } from './state-reader.js';
import { NO_HEADERS } from './state-writer.js';
import type { AnyTrackedQueue, JobStatus, JobStatusOptions } from '../../queues/job-types.js';

export interface JobHandleDependencies extends Pick<BusContext, 'clock' | 'limits' | 'claims'> {
  readonly queue: AnyTrackedQueue;
  readonly reader: StateReader;
  readonly sender: JobSender;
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

  async status({ payload }: JobStatusOptions = {}): Promise<JobStatus | undefined> {
    if (payload === true) throw needsJobStore(this.#deps.queue.name, 'status with payload');
    const entry = await this.#entry();
    return entry && statusOf(this.id, entry, this.#deps.clock.nowMs());
  }

  async result(signal: AbortSignal): Promise<unknown> {
    const { queue, reader } = this.#deps;
    const { state, error, result, run: enqueueId } = await this.#finished(signal);
    if (state === 'cancelled') throw jobCancelled(queue.name, this.id);
    if (error !== null) throw jobFailed(queue.name, this.id, error);
    if (queue.result === undefined || result === null) return undefined;
    const record =
      typeof result === 'string'
        ? inlineRecord(queue.name, result)
        : await reader.attachment(attachmentKey(result.attachment, enqueueId, this.id));
    if (record === undefined) throw this.#notFound();
    return await decodePayload(queue.result, record, this.#deps);
  }

  change(change: JobChange): Promise<boolean> {
    const { queue, reader, sender, clock, order } = this.#deps;
    if (change === 'cancel') return order.run(this.id, async () => (await reader.count(['cancel', this.id])) > 0);
    const deps = { sender, clock, attachment: (key: string) => reader.attachment(key) };
    const job = { queue: queue.name, id: this.id, entry: () => this.#entry() };
    return order.run(this.id, () => sendAgain(deps, job, change === 'runNow' ? 'delayed' : 'failed'));
  }

  async #entry(): Promise<JobEntry | undefined> {
    const { reader } = this.#deps;
    await reader.commit();
    return reader.table.get(this.id);
  }

  async #finished(signal: AbortSignal): Promise<JobEntry> {
    const { reader } = this.#deps;
    await reader.commit();
    signal.throwIfAborted();
    return await new Promise((resolve, reject) => {
      const listener: JobListener = (entry = reader.table.get(this.id)) => {
        if (entry !== undefined && !isFinished(entry)) return;
        reader.unlisten(this.id, listener);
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
