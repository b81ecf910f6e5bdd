import type { BusContext } from '../../core/context.js';
import { checkedTimeout } from '../../core/contract.js';
import { decodePayload } from '../../core/decoding.js';
import type { Delivery } from '../../core/engine.js';
import { TrunklineError } from '../../core/error.js';
import { checkRequestOptions } from '../../send/send-checks.js';
import type { CallOrder } from '../../queues/call-order.js';
import { statusOf } from './job-queries.js';
import type { JobSender } from './job-sender.js';
import { type JobEntry, isFinished } from './job-table.js';
import { attachmentKey } from './operations.js';
import { sendAgain } from './send-again.js';
import type { JobListener, StateReader } from './state-reader.js';
import { NO_HEADERS } from './state-writer.js';
import type { AnyTrackedQueue, JobHandle, JobResultOptions, JobStatus } from '../../queues/job-types.js';

const RESULT_TIMEOUT_MS = 30_000;

export interface JobHandleDependencies extends Pick<BusContext, 'clock' | 'limits' | 'claims'> {
  readonly queue: AnyTrackedQueue;
  readonly reader: StateReader;
  readonly sender: JobSender;
  readonly order: CallOrder;
  /** Resolves when the bus can send, and throws if it cannot. */
  readonly connected: () => Promise<void> | undefined;
}

/** See {@link JobHandle}. */
export class TrackedJob implements JobHandle<unknown> {
  readonly #deps: JobHandleDependencies;

  constructor(
    deps: JobHandleDependencies,
    readonly id: string,
  ) {
    this.#deps = deps;
  }

  async status(): Promise<JobStatus | undefined> {
    const entry = await this.#entry();
    return entry && statusOf(this.id, entry, this.#deps.clock.nowMs());
  }

  async result(options: JobResultOptions = {}): Promise<unknown> {
    checkRequestOptions(this.#name, options);
    const entry = await this.#finished(
      checkedTimeout(this.#name, options.timeoutMs ?? RESULT_TIMEOUT_MS),
      options.signal,
    );
    const { state, error, result, run } = entry;
    if (state === 'cancelled') throw new TrunklineError('JOB_CANCELLED', `${this.#name} was cancelled`);
    if (error !== null) {
      throw new TrunklineError('JOB_FAILED', `${this.#name} failed: ${error.text}`, { details: { ...error } });
    }
    const { queue, reader } = this.#deps;
    if (queue.result === undefined || result === null) return undefined;
    const record =
      typeof result === 'string'
        ? inlineRecord(queue.name, result)
        : await reader.attachment(attachmentKey(result.attachment, run, this.id));
    if (record === undefined) throw this.#notFound();
    return await decodePayload(queue.result, record, this.#deps);
  }

  cancel(): Promise<boolean> {
    return this.#inOrder(async () => (await this.#deps.reader.count(['cancel', this.id])) > 0);
  }

  runNow(): Promise<boolean> {
    return this.#sendAgain('delayed');
  }

  retry(): Promise<boolean> {
    return this.#sendAgain('failed');
  }

  get #name(): string {
    return `${this.#deps.queue.name}: job "${this.id}"`;
  }

  async #entry(): Promise<JobEntry | undefined> {
    const { connected, reader } = this.#deps;
    await connected();
    await reader.commit();
    return reader.table.get(this.id);
  }

  #sendAgain(state: 'delayed' | 'failed'): Promise<boolean> {
    const { queue, reader, sender, clock } = this.#deps;
    const job = { queue: queue.name, id: this.id, entry: () => this.#entry() };
    return this.#inOrder(() => sendAgain({ sender, clock, attachment: (key) => reader.attachment(key) }, job, state));
  }

  /** It waits for the connection exactly as `enqueue` does, so that neither overtakes the other. */
  async #inOrder(change: () => Promise<boolean>): Promise<boolean> {
    const connecting = this.#deps.connected();
    if (connecting !== undefined) await connecting;
    return await this.#deps.order.run(this.id, change);
  }

  #finished(timeoutMs: number, signal: AbortSignal | undefined): Promise<JobEntry> {
    const { reader, clock } = this.#deps;
    return new Promise((resolve, reject) => {
      let isSettled = false;
      const settle = (outcome: JobEntry | Error): void => {
        isSettled = true;
        timer.cancel();
        reader.unlisten(this.id, listener);
        signal?.removeEventListener('abort', onAbort);
        if ('run' in outcome) resolve(outcome);
        else reject(outcome);
      };
      const listener: JobListener = (entry = reader.table.get(this.id)) => {
        if (entry !== undefined && isFinished(entry)) settle(entry);
        else if (reader.isClosed)
          settle(new TrunklineError('CLOSED', `${this.#name} did not finish before the bus closed`));
        else if (entry === undefined) settle(this.#notFound());
      };
      const onAbort = (): void => {
        settle(new TrunklineError('ABORTED', `${this.#name}: the caller stopped waiting`, { cause: signal?.reason }));
      };
      const timer = clock.after(timeoutMs, () => {
        settle(
          new TrunklineError('TIMED_OUT', `${this.#name} did not finish within ${timeoutMs} ms; it was not cancelled`),
        );
      });
      if (signal?.aborted === true) return onAbort();
      signal?.addEventListener('abort', onAbort);
      this.#entry().then(() => {
        if (isSettled) return;
        reader.listen(this.id, listener);
        listener(undefined);
      }, settle);
    });
  }

  #notFound(): TrunklineError {
    const { keepMs, keepCount } = this.#deps.reader.table;
    const retention = `finished jobs are kept for ${keepMs} ms (keepFinishedMs), and at most ${keepCount} (keepFinishedCount)`;
    return new TrunklineError(
      'JOB_NOT_FOUND',
      `${this.#name} was never enqueued, or its result has expired: ${retention}`,
    );
  }
}

/** A result that is stored in its operation, as a record. */
export function inlineRecord(channel: string, result: string): Delivery {
  const value = Uint8Array.from(result, (character) => character.charCodeAt(0));
  return { channel, partition: 0, offset: 0, key: null, value, headers: NO_HEADERS, timestampMs: 0, attempt: 1 };
}
