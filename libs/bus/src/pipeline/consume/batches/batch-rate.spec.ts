import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';

const Rows = queue('rows', json<number>(), { partitions: 1 });

let world: BusWorld;
let handled: number[];

beforeEach(() => {
  [world, handled] = [new BusWorld(), []];
});
afterEach(() => Promise.all([world.close(), world.pass(15_000)]));

const write = (rows: number[]) => void handled.push(...rows);

describe('the batches under a large global rate', () => {
  it.each([
    [100, 10_000, 600_000],
    [1_000, 5_000, 1_000],
  ])('start at once when it is raised from %d to %d in %d ms', async (from, to, perMs) => {
    const bus = world.bus('shop');
    bus.work(Rows, write, { batch: { size: 50 }, rate: { count: from, perMs, global: true } });
    await bus.start();
    await Promise.all(Array.from({ length: from + 50 }, (_, row) => bus.enqueue(Rows, row)));
    await world.pass(200);
    expect(handled).toHaveLength(from);
    await bus.group(Rows).setLimits({ rate: { count: to, perMs } });
    await world.pass(300);
    expect(handled).toHaveLength(from + 50);
  });

  it('lose none of a long window to workers that have stopped', async () => {
    for (let row = 0; row < 110; row++) {
      const bus = world.bus('shop');
      bus.work(Rows, write, { batch: { size: 10, waitMs: 50 }, rate: { count: 10_000, perMs: 600_000, global: true } });
      await bus.start();
      await bus.enqueue(Rows, row);
      await world.pass(100);
      await Promise.all([bus.drain(1_000), world.pass(1_000)]);
    }
    expect(handled).toHaveLength(110);
  });
});
