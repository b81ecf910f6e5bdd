import type { Clock, Timer } from '@trunkline/kernel';
import { TrunklineError } from './error.js';
import type { Message } from './message.js';
import { caught } from './thrown-value.js';

/** How messages are gathered for a handler. */
export interface BatchOptions {
  /** Messages at most: 1 to 1,000. */
  readonly size: number;
  /** How long the first one may wait for others. Default 50. */
  readonly waitMs?: number;
}

export type BatchHandler<T> = (payloads: T[], messages: Message[]) => Promise<void> | void;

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

interface Waiting {
  readonly payload: unknown;
  readonly message: Message;
  readonly done: () => void;
  readonly failed: (reason: unknown) => void;
}

/** Gathers what single deliveries bring, and tells each of them how it went. */
export class Batches {
  readonly #size: number;
  readonly #waitMs: number;
  #waiting: Waiting[] = [];
  #timer: Timer | undefined;

  constructor(
    where: string,
    { size, waitMs = 50 }: BatchOptions,
    readonly handler: BatchHandler<never>,
    readonly clock: Clock,
  ) {
    if (!(Number.isInteger(size) && size >= 1 && size <= 1_000 && waitMs >= 0 && waitMs <= 60_000)) {
      const given = `batch of ${size} within ${waitMs} ms`;
      throw new TrunklineError('MISUSE', `${where}: ${given}; give a size from 1 to 1000 and at most 60000 ms`);
    }
    this.#size = size;
    this.#waitMs = waitMs;
  }

  /** Settles as the message's part of its batch does. */
  add(payload: unknown, message: Message): Promise<void> {
    return new Promise((done, failed) => {
      this.#waiting.push({ payload, message, done, failed });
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
      for (const { done } of batch) done();
    } catch (thrown) {
      const reason = caught(thrown);
      for (const [index, { done, failed }] of batch.entries()) {
        if (!(reason instanceof BatchFailed)) failed(reason);
        else if (reason.failures.has(index)) failed(reason.failures.get(index));
        else done();
      }
    }
  }
}
