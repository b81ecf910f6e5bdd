import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';
import { Reject } from '../../../core/errors/error.js';
import type { Interceptor } from '../../../core/interceptor.js';
import type { Message } from '../../../core/messages/message.js';
import type { WorkOptions } from '../../../core/options/handler-options.js';

const Rows = queue('rows', json<number>(), { partitions: 1 });
const RowEvents = topic('rows', json<number>(), { partitions: 1 });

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

describe('the messages that run alone under a rate', () => {
  const RATE = { count: 8, perMs: 1_000 };
  let startsMs: number[];

  /** Rejects the first batch, so that its four rows run alone. The first of those runs takes `slowMs`. */
  async function start(source: string, options: WorkOptions, slowMs = 3_000) {
    [world, startsMs] = [new BusWorld({ jobStore: source === 'job store' }), []];
    const bus = world.bus('shop');
    let calls = 0;
    const handler = async (rows: number[]) => {
      startsMs.push(...rows.map(() => world.clock.monotonicMs()));
      calls += 1;
      if (calls === 1) throw new Reject('400');
      if (calls === 2) await sleep(world.clock, slowMs);
      write(rows);
    };
    const all = { batch: { size: 4, waitMs: 10 }, ...options };
    const handle = source === 'topic' ? bus.subscribe(RowEvents, handler, all) : bus.work(Rows, handler, all);
    await bus.start();
    const send = (count: number, optionsOf = (row: number): { key?: string; tenant?: string } => ({ key: `${row}` })) =>
      Promise.all(
        Array.from({ length: count }, (_, row) =>
          source === 'topic' ? bus.publish(RowEvents, row, optionsOf(row)) : bus.enqueue(Rows, row, optionsOf(row)),
        ),
      );
    return { bus, handle, send };
  }

  const mostIn = (timesMs: number[], windowMs: number): number =>
    Math.max(...timesMs.map((fromMs) => timesMs.filter((ms) => ms >= fromMs && ms < fromMs + windowMs).length));

  it.each(
    ['job store', 'log-based store', 'topic'].flatMap((source) => [false, true].map((global) => ({ source, global }))),
  )('keep it behind a slow run, on a $source with global: $global', async ({ source, global }) => {
    const { send } = await start(source, { rate: { ...RATE, global } });
    await send(4);
    await world.pass(500);
    await send(16);
    await world.pass(10_000);
    expect({ most: mostIn(startsMs, 990), handled: handled.length }).toEqual({ most: 8, handled: 20 });
  });

  it('start before the backlog of other names has ended', async () => {
    const by = ({ key }: Message) => key ?? '';
    const { send } = await start('job store', { rate: { count: 2, perMs: 1_000, by } }, 100);
    await send(400);
    await world.pass(10_000);
    expect(handled.slice(0, 20)).toEqual(expect.arrayContaining([0, 1, 2, 3]));
  });

  it("keep their tenants' rate too", async () => {
    const joinsMs: number[][] = [[], [], [], []];
    const noteJoin: Interceptor = (next) => (exchange) => {
      joinsMs[Number(exchange.message.tenant)]!.push(world.clock.monotonicMs());
      return next(exchange);
    };
    const options = { rate: { count: 100, perMs: 1_000 }, tenantRate: { count: 1, perMs: 1_000 } };
    const { send } = await start('job store', { ...options, interceptors: [noteJoin] });
    for (const count of [4, 8]) {
      await send(count, (row) => ({ tenant: `${row % 4}` }));
      await world.pass(500);
    }
    await world.pass(10_000);
    const most = joinsMs.map((timesMs) => mostIn(timesMs, 950));
    expect({ most, handled: handled.length }).toEqual({ most: [1, 1, 1, 1], handled: 12 });
  });

  it('do not start during a pause, and all run after it', async () => {
    const { handle, send } = await start('job store', { rate: RATE });
    await send(4);
    await world.pass(2_000);
    handle.pause();
    await world.pass(5_000);
    expect(handled).toHaveLength(1);
    handle.resume();
    await world.pass(5_000);
    expect(new Set(handled)).toEqual(new Set([0, 1, 2, 3]));
  });
});
