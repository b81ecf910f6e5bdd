import type { Clock, Timer } from '@trunkline/kernel';
import { TrunklineError } from '../core/error.js';
import type { BatchHandler, BatchOptions } from '../core/handler-options.js';
import type { Message } from '../core/message.js';
import { caught } from '../core/thrown-value.js';

/**
 * Thrown by a batch handler when some of its messages failed: `failures` has their errors by their place in the batch. Each
 * counts as if its own handler had thrown it; the others are acknowledged. Any other error stands for all of them.
 */
export class BatchFailed extends Error {
  constructor(readonly failures: ReadonlyMap<number, unknown>) {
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

/** Gathers what single deliveries bring, and tells each of them how it went. */
export class BatchCollector {
  readonly #size: number;
  readonly #waitMs: number;
  #waiting: PendingItem[] = [];
  #timer: Timer | undefined;

  constructor(
    handlerName: string,
    { size, waitMs = 50 }: BatchOptions,
    readonly handler: BatchHandler<never>,
    readonly clock: Clock,
  ) {
    if (!(Number.isInteger(size) && size >= 1 && size <= 1_000 && waitMs >= 0 && waitMs <= 60_000)) {
      const given = `batch of ${size} within ${waitMs} ms`;
      throw new TrunklineError('MISUSE', `${handlerName}: ${given}; give a size from 1 to 1000 and at most 60000 ms`);
    }
    this.#size = size;
    this.#waitMs = waitMs;
  }

  /** Settles as the message's part of its batch does. */
  add(payload: unknown, message: Message): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ payload, message, resolve, reject });
      if (this.#waiting.length === this.#size) void this.#run();
      else this.#timer ??= this.clock.after(this.#waitMs, () => void this.#run());
    });
  }

  async #run(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    const batch = this.#waiting;
    this.#waiting = [];
    try {
      const payloads = batch.map(({ payload }) => payload);
      const messages = batch.map(({ message }) => message);
      await (this.handler as BatchHandler<unknown>)(payloads, messages);
      for (const { resolve } of batch) resolve();
    } catch (thrown) {
      const reason = caught(thrown);
      for (const [index, { resolve, reject }] of batch.entries()) {
        if (!(reason instanceof BatchFailed)) reject(reason);
        else if (reason.failures.has(index)) reject(reason.failures.get(index));
        else resolve();
      }
    }
  }
}
