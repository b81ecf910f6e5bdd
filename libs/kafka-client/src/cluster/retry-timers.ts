import type { Clock } from '@trunkline/kernel';
import { KafkaError } from '../error.js';

/** The client's retry delays, which all reject when the client closes. */
export class RetryTimers {
  readonly #open = new Set<(reason: KafkaError) => void>();
  #closed: KafkaError | undefined;

  constructor(private readonly clock: Clock) {}

  /** Resolves after the delay. Rejects with CLOSED if the client closes, or ABORTED if the signal is aborted. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) return reject(this.#closed);
      if (signal?.aborted === true) return reject(abortedBy(signal));
      const settle = (reason?: KafkaError): void => {
        timer.cancel();
        this.#open.delete(settle);
        signal?.removeEventListener('abort', aborted);
        if (reason === undefined) resolve();
        else reject(reason);
      };
      const aborted = (): void => settle(abortedBy(signal));
      const timer = this.clock.after(delayMs, () => settle());
      this.#open.add(settle);
      signal?.addEventListener('abort', aborted, { once: true });
    });
  }

  close(reason: KafkaError): void {
    this.#closed = reason;
    for (const settle of this.#open) settle(reason);
  }
}

/** The error for a caller whose signal was aborted. */
export function abortedBy(signal: AbortSignal | undefined): KafkaError {
  return new KafkaError('ABORTED', "the caller's signal was aborted", { cause: signal?.reason });
}
