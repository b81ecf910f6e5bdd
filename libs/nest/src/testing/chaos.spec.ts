import { describe, expect, it } from '@jest/globals';
import type { Delivery } from '@trunkline/bus';
import { SeededRandom, VirtualClock } from '@trunkline/platform';
import { Chaos } from './chaos.js';

const chaosOf = (seed: number): Chaos => new Chaos(new SeededRandom(seed), new VirtualClock());
const delivery = { channel: 'x', partition: 0, offset: 0, attempt: 3 } as Delivery;

describe('chaos', () => {
  it('fails a send in flight when the connection drops', async () => {
    const chaos = chaosOf(1);
    let write = (): void => {};
    const sent = chaos.send(() => new Promise((resolve) => (write = resolve)));
    chaos.dropConnection();
    write();
    await expect(sent).rejects.toThrow('[ENGINE_UNAVAILABLE] the test dropped the connection');
    await chaos.send(() => Promise.resolve());
  });

  it('duplicates the same messages for the same seed, at the requested rate', async () => {
    const twice = async (seed: number): Promise<readonly number[]> => {
      const chaos = chaosOf(seed);
      chaos.duplicate(0.25);
      const times: number[] = [];
      for (let message = 0; message < 1_000; message++) {
        times.push(0);
        await chaos.deliver(delivery, async () => void times.push((times.pop() ?? 0) + 1));
      }
      return times;
    };
    const first = await twice(7);
    expect(await twice(7)).toEqual(first);
    expect(await twice(8)).not.toEqual(first);
    const rate = first.filter((times) => times === 2).length / first.length;
    expect(Math.abs(rate - 0.25)).toBeLessThan(0.05);
  });

  it('rejects an invalid probability or delay', () => {
    expect(() => chaosOf(1).duplicate(50)).toThrow(
      '[MISUSE] chaos.duplicate: the probability must be from 0 to 1, got 50',
    );
    expect(() => chaosOf(1).delay(-1)).toThrow('[MISUSE] chaos.delay: the delay must be from 0 to 3600000 ms, got -1');
  });
});
