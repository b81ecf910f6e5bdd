import type { BusContext } from '../../core/context.js';
import { TrunklineError, abortedError } from '../../core/errors/error.js';

/** Holds sends, in order, until the engine has connected. A send that is rejected here was not sent and never will be. */
export class SendGate {
  readonly #waiting = new Set<(error?: TrunklineError) => void>();
  #isOpen = false;

  /** `reason` returns why the engine is not connected. */
  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'limits'>,
    private readonly reason: () => string,
  ) {}

  /** Resolves once the gate is open. Rejects with `ENGINE_UNAVAILABLE`, `OVERLOADED`, `ABORTED`, or the error of `fail`. */
  wait(channel: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#isOpen) return Promise.resolve();
    const { clock, limits } = this.deps;
    if (signal?.aborted === true) return Promise.reject(abortedError(channel, signal));
    if (this.#waiting.size >= limits.maxPendingSends) {
      const detail = `${channel}: ${limits.maxPendingSends} sends are waiting for a connection (limits.maxPendingSends)`;
      return Promise.reject(new TrunklineError('OVERLOADED', detail));
    }
    const waitMs = timeoutMs < limits.connectWaitMs ? timeoutMs : limits.connectWaitMs;
    return new Promise((resolve, reject) => {
      const settle = (error?: TrunklineError): void => {
        this.#waiting.delete(settle);
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        if (error === undefined) resolve();
        else reject(error);
      };
      const onAbort = (): void => settle(abortedError(channel, signal));
      const timer = clock.after(waitMs, () => {
        const detail = `${channel}: not sent after waiting ${waitMs} ms for a connection; ${this.reason()}`;
        settle(new TrunklineError('ENGINE_UNAVAILABLE', detail));
      });
      signal?.addEventListener('abort', onAbort);
      this.#waiting.add(settle);
    });
  }

  open(): void {
    this.#isOpen = true;
    for (const settle of this.#waiting) settle();
  }

  /** Rejects the sends that are waiting. */
  fail(error: TrunklineError): void {
    for (const settle of this.#waiting) settle(error);
  }
}
