import type { Clock } from './clock.js';

/**
 * Resolves after `delayMs`, or as soon as one of the signals is aborted. If one is aborted already, no timer is set.
 *
 * It never rejects, so the caller checks the signal afterwards. It leaves no timer or listener behind.
 *
 * @example
 * await sleep(clock, 500, signal);
 * if (signal.aborted) return;
 */
export function sleep(
  clock: Pick<Clock, 'after'>,
  delayMs: number,
  ...signals: readonly (AbortSignal | undefined)[]
): Promise<void> {
  if (signals.some((signal) => signal?.aborted === true)) return Promise.resolve();
  return new Promise((resolve) => {
    const finish = (): void => {
      timer.cancel();
      for (const signal of signals) signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = clock.after(delayMs, finish);
    for (const signal of signals) signal?.addEventListener('abort', finish);
  });
}
