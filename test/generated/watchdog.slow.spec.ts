import { setImmediate as nextTick } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { VirtualClock, nodeClock } from '@trunkline/platform';
import { Watchdog } from './watchdog.js';

let watchdog: Watchdog;
let hasEnded: boolean;
beforeEach(() => {
  [watchdog, hasEnded] = [new Watchdog(500), false];
});
afterEach(() => {
  hasEnded = true;
  return watchdog.close();
});

async function spin(pause: () => Promise<unknown> | undefined, isDone = () => hasEnded): Promise<void> {
  while (!isDone()) await pause();
}

function block(isDone = (): boolean => hasEnded): void {
  while (!isDone());
}

it('fails a program that blocks the event loop, names its function, and watches the next one', async () => {
  // A loop of promises may be interrupted between two of them, where none of its functions is running.
  await expect(watchdog.watch(nodeClock, () => spin(() => undefined))).rejects.toThrow('the program spins');
  await expect(watchdog.watch(nodeClock, () => nextTick().then(() => block()))).rejects.toThrow(
    /the program spins.* block/,
  );
});

it('fails a program that lets the event loop turn, but not its virtual time advance', async () => {
  await expect(watchdog.watch(new VirtualClock(), () => spin(nextTick))).rejects.toThrow('the program spins');
});

it('lets a busy program finish', async () => {
  const before = process.cpuUsage();
  const busy = watchdog.watch(nodeClock, () => spin(nextTick, () => process.cpuUsage(before).user > 1_000_000));
  await expect(busy).resolves.toBeUndefined();
});
