import { retainHiddenClass } from '@trunkline/kernel';
import { PublishFailed } from '../core/errors/engine-errors.js';
import type { TrunklineError } from '../core/errors/error.js';

/** Tracks one call of an engine's `publish`. It settles when all its messages have. */
export class PublishCall {
  readonly settled: Promise<void>;
  #resolve: () => void = () => {};
  #reject: (reason: Error) => void = () => {};
  #failed: Map<number, TrunklineError> | undefined;

  constructor(
    private remaining: number,
    private readonly onStored?: (index: number) => void,
  ) {
    this.settled = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    if (remaining === 0) this.#resolve();
  }

  done(index: number, error?: TrunklineError): void {
    if (error !== undefined) (this.#failed ??= new Map()).set(index, error);
    this.remaining -= 1;
    if (this.remaining > 0) return error === undefined ? this.onStored?.(index) : undefined;
    if (this.#failed === undefined) this.#resolve();
    else this.#reject(new PublishFailed(this.#failed));
  }
}

retainHiddenClass(new PublishCall(0));
