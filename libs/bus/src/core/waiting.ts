import type { Clock } from '@trunkline/kernel';
import { TrunklineError } from './errors/error.js';
import type { BusEngine, Deliver, Subscription, SubscriptionOptions } from './engine.js';

/** Waits at most `deadlineMs` for `settled` to resolve or reject. Resolves with whether it did so in time. */
export function waitAtMost(clock: Clock, deadlineMs: number, settled: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = clock.after(deadlineMs, () => resolve(false));
    const inTime = (): void => {
      timer.cancel();
      resolve(true);
    };
    settled.then(inTime, inTime);
  });
}

/** Settles like `step`, or rejects with `CLOSED` as soon as `signal` is aborted. `discard` receives a later result. */
export function unlessAborted<T>(
  signal: AbortSignal | undefined,
  step: () => Promise<T>,
  discard?: (late: T) => unknown,
): Promise<T> {
  if (signal === undefined) return step();
  return new Promise((resolve, reject) => {
    const cancel = (): void => reject(new TrunklineError('CLOSED', 'closed before start-up finished'));
    if (signal.aborted) return cancel();
    step()
      .then((result) => (signal.aborted ? discard?.(result) : resolve(result)))
      .catch(reject)
      .finally(() => signal.removeEventListener('abort', cancel));
    signal.addEventListener('abort', cancel);
  });
}

/** Subscribes unless `options.signal` is aborted first. If the source ignores the signal, its late result is closed. */
export function subscribeTo(
  source: Pick<BusEngine, 'subscribe'>,
  options: SubscriptionOptions,
  deliver: Deliver,
): Promise<Subscription> {
  const subscribe = (): Promise<Subscription> => source.subscribe(options, deliver);
  return unlessAborted(options.signal, subscribe, (late) => late.close(0));
}

/** Lets callers wait until a condition, `isEmpty`, holds. */
export class IdleWaiter {
  #waiting: (() => void)[] = [];

  constructor(readonly isEmpty: () => boolean) {}

  /** Resolves when `isEmpty` is true, immediately if it already is. */
  async wait(): Promise<void> {
    if (!this.isEmpty()) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  /** Call it whenever `isEmpty` may have become true. */
  changed(): void {
    if (this.#waiting.length === 0 || !this.isEmpty()) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }
}
