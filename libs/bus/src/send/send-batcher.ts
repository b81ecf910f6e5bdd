import { soon } from '@trunkline/kernel';
import { PublishFailed } from '../core/engine-errors.js';
import type { Engine, OutgoingMessage } from '../core/engine.js';
import { TrunklineError, releaseStackFrames, tooLarge } from '../core/error.js';
import type { BusLimits } from '../core/limits.js';
import { IdleWaiter } from '../core/waiting.js';

/** Told once: without an error when the engine is answerable for the message. */
export type SendCallback = (error?: TrunklineError) => void;

type BatcherLimits = Pick<BusLimits, 'maxMessageBytes' | 'maxPendingSends' | 'maxPendingSendBytes'>;

interface QueuedSend {
  readonly message: OutgoingMessage;
  readonly callback: SendCallback;
}

/**
 * Gathers the sends of one turn of the event loop into one `engine.publish`; each caller's promise settles by itself.
 * A single send through a Kafka client costs 47 times what one in a batch does.
 */
export class SendBatcher {
  #waiting: QueuedSend[] = [];
  #pending = 0;
  #pendingBytes = 0;
  readonly #empty = new IdleWaiter(() => this.#pending === 0);

  readonly #engine: Pick<Engine, 'publish'>;
  readonly #limits: BatcherLimits;

  constructor(engine: Pick<Engine, 'publish'>, limits: BatcherLimits) {
    this.#engine = engine;
    this.#limits = limits;
  }

  /** Messages that the engine has not answered. */
  get pending(): number {
    return this.#pending;
  }

  /** Resolves once the engine is answerable for the message. Rejects at once when it is too large or too many wait. */
  send(message: OutgoingMessage): Promise<void> {
    return new Promise<void>((resolve, reject) => {
      this.post(message, (error) => (error === undefined ? resolve() : reject(error)));
    });
  }

  /** The same without a promise. `sent` is called before this returns when the message is refused at once. */
  post(message: OutgoingMessage, callback: SendCallback): void {
    const bytes = message.value?.byteLength ?? 0;
    const rejection = this.#rejection(message, bytes);
    if (rejection !== undefined) {
      releaseStackFrames(rejection);
      return callback(rejection);
    }
    this.#pending += 1;
    this.#pendingBytes += bytes;
    this.#waiting.push({ message, callback });
    if (this.#waiting.length === 1) soon(() => void this.#flush());
  }

  /** Resolves when nothing is pending. Never rejects. */
  idle(): Promise<void> {
    return this.#empty.wait();
  }

  #rejection(message: OutgoingMessage, bytes: number): TrunklineError | undefined {
    const { maxMessageBytes, maxPendingSends, maxPendingSendBytes } = this.#limits;
    if (bytes > maxMessageBytes && message.isCopy !== true) return tooLarge(message.channel, bytes, maxMessageBytes);
    // A copy may be larger than the whole buffer, so it only needs the buffer not to be full.
    const neededBytes = message.isCopy === true ? 1 : bytes;
    const full =
      this.#pending >= maxPendingSends
        ? `${maxPendingSends} sends wait for the engine (limits.maxPendingSends)`
        : this.#pendingBytes + neededBytes > maxPendingSendBytes
          ? `${maxPendingSendBytes} bytes wait for the engine (limits.maxPendingSendBytes)`
          : undefined;
    if (full === undefined) return undefined;
    return new TrunklineError('OVERLOADED', `${message.channel}: ${full}; await earlier sends first`);
  }

  async #flush(): Promise<void> {
    const batch = this.#waiting;
    this.#waiting = [];
    try {
      await this.#engine.publish(batch.map(({ message }) => message));
      for (const { callback } of batch) callback();
    } catch (reason) {
      failBatch(batch, reason);
    }
    for (const { message } of batch) this.#pendingBytes -= message.value?.byteLength ?? 0;
    this.#pending -= batch.length;
    this.#empty.changed();
  }
}

function failBatch(batch: readonly QueuedSend[], reason: unknown): void {
  const batchError = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
  for (const [index, { callback }] of batch.entries()) {
    callback(reason instanceof PublishFailed ? reason.failed.get(index) : batchError);
  }
}
