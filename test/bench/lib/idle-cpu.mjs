import { setTimeout as sleep } from 'node:timers/promises';
import { nowMs, scaled, threadCpuUs } from './measure.mjs';

/** V8 shrinks its heap about 8 s after a process becomes idle, which is not a cost of idling. */
const SETTLE_MS = 12_000;
const IDLE_MS = 10_000;

/** The CPU that idle processes use together, as a percentage of one core. */
export async function idleCpuPercent(processes, options) {
  const usedUs = () => processes.reduce((sum, { pid }) => sum + threadCpuUs(pid), 0);
  await sleep(scaled(SETTLE_MS, options));
  const [startedMs, beforeUs] = [nowMs(), usedUs()];
  await sleep(scaled(IDLE_MS, options));
  return (usedUs() - beforeUs) / 10 / (nowMs() - startedMs);
}
