import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/testing';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import { fixed } from '../../../core/options/retry.js';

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

describe.each([false, true])('the jobs that a batch gives back, under a rate with global: %p', (global) => {
  const HOUR_MS = 3_600_000;

  /** Pauses the group while ten jobs, which have used up the rate, fill a batch. Five more wait. */
  async function pauseWhileFilling(perMs: number, pauseMs: number): Promise<void> {
    const bus = world.bus('shop');
    bus.work(Rows, write, { batch: { size: 50, waitMs: 3_000 }, rate: { count: 10, perMs, global } });
    await bus.start();
    for (let row = 0; row < 15; row++) await bus.enqueue(Rows, row);
    await world.pass(500);
    await bus.group(Rows).pause();
    await world.pass(pauseMs);
    expect(handled).toEqual([]);
    await bus.group(Rows).resume();
    await world.pass(5_000);
  }

  it.each([
    [600_000, 60_000],
    [HOUR_MS, 1_000],
  ])('keep their permits of a window of %d ms during a pause of %d ms', async (perMs, pauseMs) => {
    await pauseWhileFilling(perMs, pauseMs);
    expect(handled).toHaveLength(10);
  });

  it('do not exceed a quota after a long pause', async () => {
    await pauseWhileFilling(HOUR_MS, 240_000);
    expect(handled).toEqual([]);
  });

  it('leave their permits to waiting jobs when they expire', async () => {
    const bus = world.bus('shop');
    bus.work(Rows, write, { batch: { size: 50, waitMs: 3_000 }, rate: { count: 3, perMs: 600_000, global } });
    await bus.start();
    const expiresAt = new Date(world.clock.nowMs() + 1_500);
    for (let row = 0; row < 8; row++) await bus.enqueue(Rows, row, row < 3 ? { expiresAt } : {});
    await world.pass(10_000);
    expect(handled).toEqual([3, 4, 5]);
  });

  it('keep their permits while the breaker is open', async () => {
    const bus = world.bus('shop');
    let runs = 0;
    const failOnce = async (rows: number[]) => {
      if (runs++ > 0) return write(rows);
      await sleep(world.clock, 1_500);
      throw new Error('down');
    };
    const [rate, breaker] = [
      { count: 11, perMs: HOUR_MS, global },
      { failures: 1, backoff: fixed(2_000) },
    ];
    bus.work(Rows, failOnce, { batch: { size: 50, waitMs: 200 }, rate, breaker });
    await bus.start();
    await bus.enqueue(Rows, 0);
    await world.pass(500);
    for (let row = 1; row < 10; row++) await bus.enqueue(Rows, row);
    await world.pass(20_000);
    expect(handled).toHaveLength(10);
  });
});
