import { describe, expect, it } from '@jest/globals';
import { isBounded, retainedMiB } from './memory.js';

const MIB = 1024 * 1024;

/** Allocates about 32 MiB of objects. */
const fill = (): object[] => Array.from({ length: MIB }, (_, at) => ({ at }));

/** Waits until the garbage of earlier tests in this process is freed, which takes a few event-loop ticks. */
async function settled(): Promise<number> {
  let [before, now] = [Infinity, retainedMiB()];
  while (before - now > 0.5) {
    await new Promise((resolve) => setImmediate(resolve));
    [before, now] = [now, retainedMiB()];
  }
  return now;
}

describe('the memory check of a soak', () => {
  it('counts retained memory, not garbage', async () => {
    const before = await settled();
    let objects = fill();
    const [full, count] = [retainedMiB(), objects.length];
    objects = [];
    const empty = retainedMiB();
    expect(count + objects.length).toBe(MIB);
    expect(full - before).toBeGreaterThan(16);
    expect(empty - before).toBeLessThan(8);
  });

  it('accepts fluctuation and rejects steady growth', () => {
    const minutes = Array.from({ length: 40 }, (_, minute) => minute);
    expect(isBounded(minutes.map((minute) => 25 + (minute % 7)))).toBe(true);
    expect(isBounded(minutes.map((minute) => (minute < 10 ? 15 : 25)))).toBe(true);
    expect(isBounded(minutes.map((minute) => 25 + minute))).toBe(false);
  });
});
