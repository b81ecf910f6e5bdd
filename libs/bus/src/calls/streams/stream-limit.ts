import type { SharedLimit } from '../routed/responder-slots.js';
import { RoutedRequest } from '../routed/routed-delivery.js';
import type { DeliveredMessage } from '../../core/messages/message.js';
import { Semaphore } from './semaphore.js';

/** Limits the open streams of one handler: by `limits.maxOpenStreams`, and by its `concurrency` if that is explicit. */
export class StreamLimit implements SharedLimit {
  readonly #own: Semaphore | undefined;

  constructor(
    private readonly process: Semaphore,
    concurrency: number | undefined,
  ) {
    this.#own = concurrency === undefined ? undefined : new Semaphore(concurrency);
  }

  get available(): number {
    return Math.min(this.process.available, this.#own?.available ?? Infinity);
  }

  onRelease(listener: () => void): () => void {
    const removers = [this.process.onRelease(listener), this.#own?.onRelease(listener)];
    return () => removers.forEach((remove) => remove?.());
  }

  /** Resolves with a function that releases the permits, or with undefined if the request is aborted first. */
  acquire({ delivery, signal }: DeliveredMessage): Promise<(() => void) | undefined> {
    const isBorrowing = delivery instanceof RoutedRequest && delivery.slot !== 'counted';
    return this.#own === undefined || isBorrowing ? this.process.acquire(signal) : this.#acquireBoth(this.#own, signal);
  }

  async #acquireBoth(own: Semaphore, signal: AbortSignal): Promise<(() => void) | undefined> {
    const releaseOwn = await own.acquire(signal);
    if (releaseOwn === undefined) return undefined;
    const releaseShared = await this.process.acquire(signal);
    if (releaseShared === undefined) {
      releaseOwn();
      return undefined;
    }
    return () => {
      releaseOwn();
      releaseShared();
    };
  }
}
