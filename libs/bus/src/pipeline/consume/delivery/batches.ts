import type { Clock, Timer } from '@trunkline/kernel';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import type { BatchHandler, BatchOptions } from '../../../core/options/handler-options.js';
import { InnerSignal } from '../../../core/messages/inner-signal.js';
import { type Message, abortReason, isAborted, isCutShort } from '../../../core/messages/message.js';
import { caught, propertyOf } from '../../../core/errors/thrown-value.js';

/**
 * Thrown by a batch handler when only some messages failed. `failures` maps their indexes in the batch to their errors.
 * Each is treated as if its own handler had thrown that error, and the other messages are acknowledged. Any other error
 * fails the entire batch, and so does a key that is not an index of the batch.
 */
export class BatchFailed extends Error {
  /** On a tracked queue, `results` holds the results of the other jobs, at their indexes. */
  constructor(
    readonly failures: ReadonlyMap<number, unknown>,
    readonly results?: readonly unknown[],
  ) {
    super(`${failures.size} messages of a batch failed`);
    this.name = 'BatchFailed';
  }
}

interface PendingItem {
  readonly payload: unknown;
  readonly message: Message;
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

/** Collects single deliveries into batches, and settles each delivery with its own outcome. */
export class BatchCollector {
  readonly #size: number;
  readonly #waitMs: number;
  #waiting: PendingItem[] = [];
  /** Complete batches that have not started yet. */
  readonly #due: PendingItem[][] = [];
  #startNext = (): void => {};
  #timer: Timer | undefined;

  constructor(
    handlerName: string,
    { size, waitMs = 50 }: BatchOptions,
    readonly handler: BatchHandler<never>,
    readonly clock: Clock,
  ) {
    if (!(Number.isInteger(size) && size >= 1 && size <= 1_000 && waitMs >= 0 && waitMs <= 60_000)) {
      const given = `got size ${size} and waitMs ${waitMs}`;
      throw new TrunklineError(
        'MISUSE',
        `${handlerName}: batch.size must be an integer from 1 to 1000 and batch.waitMs from 0 to 60000, ${given}`,
      );
    }
    this.#size = size;
    this.#waitMs = waitMs;
    this.#prepareStart();
  }

  /** Settles with this message's outcome in its batch. */
  add(payload: unknown, message: Message): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ payload, message, resolve, reject });
      if (this.#waiting.length === this.#size) this.#complete();
      else this.#timer ??= this.clock.after(this.#waitMs, () => this.#complete());
    });
  }

  #complete(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#due.push(this.#waiting);
    this.#waiting = [];
    this.#startNext();
  }

  /**
   * A promise callback runs in the async context in which it was registered. Each batch starts in one that was registered
   * before the previous batch ran, so it inherits no context from a message or from another batch.
   */
  #prepareStart(): void {
    void new Promise<void>((resolve) => (this.#startNext = resolve)).then(() => {
      const batch = this.#due.shift() ?? [];
      this.#prepareStart();
      if (this.#due.length > 0) this.#startNext();
      return this.#run(batch);
    });
  }

  async #run(collected: readonly PendingItem[]): Promise<void> {
    const batch: PendingItem[] = [];
    for (const item of collected) {
      if (isAborted(item.message)) item.reject(item.message.signal.reason);
      else batch.push(item);
    }
    if (batch.length === 0) return;
    const messages = batch.map(({ message }) => message);
    let failures: ReadonlyMap<number, unknown> | undefined;
    try {
      const payloads = batch.map(({ payload }) => payload);
      await (this.handler as BatchHandler<unknown>)(payloads, messages);
    } catch (thrown) {
      InnerSignal.noticeInAll(messages);
      const reason = checkedFailure(caught(thrown), batch.length);
      if (!(reason instanceof BatchFailed)) return batch.forEach(({ reject }) => reject(reason));
      ({ failures } = reason);
    }
    // The handler may have stopped the whole batch on the signal of one message.
    const interruption = messages.some(isInterrupted) && new RetryLater(0, 'a message of its batch was interrupted');
    for (const [index, { message, resolve, reject }] of batch.entries()) {
      if (failures?.has(index) === true) reject(failures.get(index));
      else if (interruption !== false) reject(isAborted(message) ? message.signal.reason : interruption);
      else resolve();
    }
  }
}

/** A cancellation concerns only its own job. */
function isInterrupted(message: Message): boolean {
  return isCutShort(message) && propertyOf(abortReason(message), 'code') !== 'JOB_CANCELLED';
}

/** Replaces a `BatchFailed` whose keys match no message, because the failed messages would be acknowledged. */
function checkedFailure(reason: unknown, size: number): unknown {
  if (!(reason instanceof BatchFailed)) return reason;
  const { failures } = reason;
  const isIndex = (key: number): boolean => Number.isInteger(key) && key >= 0 && key < size;
  if (typeof propertyOf(failures, 'get') === 'function' && Array.from(failures.keys()).every(isIndex)) return reason;
  const detail = `BatchFailed needs a Map whose keys are indexes from 0 to ${size - 1}, so the whole batch has failed`;
  return new TrunklineError('MISUSE', detail, { cause: reason });
}
