import { setTimeout as pause } from 'node:timers/promises';

const SAMPLE_INTERVAL_MS = 10;
/** A sample that takes longer than this counts as a stall of the machine. */
const STALL_MS = 50;

/** Returns the time between two epoch timestamps, minus the stalls between them. */
export type Elapsed = (fromMs: number, toMs: number) => number;

/**
 * Records the stalls of this process, and of the server that `probe` contacts, until `promise` settles. Rejects if
 * `promise` or `probe` does.
 */
export async function withoutStalls(promise: Promise<unknown>, probe?: () => Promise<unknown>): Promise<Elapsed> {
  const stalls: (readonly [beganMs: number, endedMs: number])[] = [];
  let isSettled = false;
  const watch = async (): Promise<void> => {
    for (let lastMs = Date.now(); !isSettled;) {
      await Promise.all([probe?.(), pause(SAMPLE_INTERVAL_MS)]);
      const nowMs = Date.now();
      if (nowMs - lastMs > STALL_MS) stalls.push([lastMs, nowMs]);
      lastMs = nowMs;
    }
  };
  await Promise.all([watch(), promise.finally(() => (isSettled = true))]);
  return (fromMs, toMs) =>
    stalls.reduce(
      (ms, [startedMs, endedMs]) => ms - Math.max(0, Math.min(toMs, endedMs) - Math.max(fromMs, startedMs)),
      toMs - fromMs,
    );
}
