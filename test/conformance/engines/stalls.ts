import { setTimeout as pause } from 'node:timers/promises';

const LOOK_EVERY_MS = 10;
/** A look that takes longer was kept waiting by the machine. */
const STALL_MS = 50;

/** The time between two moments (ms since 1970), without what the machine stalled meanwhile. */
export type Elapsed = (fromMs: number, toMs: number) => number;

/** Notes when this process stands still, or the server that `probe` asks, until `waited` settles. Rejects as they do. */
export async function withoutStalls(waited: Promise<unknown>, probe?: () => Promise<unknown>): Promise<Elapsed> {
  const stalls: (readonly [beganMs: number, endedMs: number])[] = [];
  let isOver = false;
  const watch = async (): Promise<void> => {
    for (let lastMs = Date.now(); !isOver;) {
      await Promise.all([probe?.(), pause(LOOK_EVERY_MS)]);
      const nowMs = Date.now();
      if (nowMs - lastMs > STALL_MS) stalls.push([lastMs, nowMs]);
      lastMs = nowMs;
    }
  };
  await Promise.all([watch(), waited.finally(() => (isOver = true))]);
  return (fromMs, toMs) =>
    stalls.reduce(
      (ms, [beganMs, endedMs]) => ms - Math.max(0, Math.min(toMs, endedMs) - Math.max(fromMs, beganMs)),
      toMs - fromMs,
    );
}
