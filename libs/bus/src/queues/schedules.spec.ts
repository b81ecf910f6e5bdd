import { describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import { json } from '../core/codec.js';
import { queue } from '../core/contract.js';
import type { Interceptor, SendInterceptor } from '../core/interceptor.js';
import { fixed } from '../core/retry.js';
import { type Recurrence, every } from './recurrence.js';

const MINUTE_MS = 60_000;

describe('a schedule', () => {
  it('runs at each of its times, in one process of the service', async () => {
    const world = new BusWorld();
    const runs: [string, number][] = [];
    const buses = ['a', 'b', 'c'].map((name) => {
      const bus = world.bus('reports');
      bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push([name, atMs]));
      return bus;
    });
    await Promise.all(buses.map((bus) => bus.start()));
    const firstMs = every(MINUTE_MS).next(world.clock.nowMs())!;
    await world.pass(5 * MINUTE_MS);
    const times = runs.map(([, atMs]) => atMs);
    expect(times).toEqual([0, 1, 2, 3, 4].map((minute) => firstMs + minute * MINUTE_MS));
    await world.close();
  });

  it('goes on with one tick, however many processes sent the first', async () => {
    const world = new BusWorld();
    const buses = ['a', 'b', 'c'].map(() => world.bus('reports'));
    for (const bus of buses) bus.schedule('minutely', every(MINUTE_MS), () => {});
    await Promise.all(buses.map((bus) => bus.start()));
    await world.pass(5 * MINUTE_MS);
    const ticks: number[] = [];
    const sent = queue('reports.minutely.schedule', json<{ atMs: number }>());
    for await (const { payload } of buses[0]!.history(sent)) ticks.push(payload.atMs);
    expect(ticks).toHaveLength(3 + 4);
    await world.close();
  });

  it('outlives its processes, and makes up once for what fell due meanwhile', async () => {
    const world = new BusWorld();
    const runs: number[] = [];
    const start = async (): Promise<() => Promise<void>> => {
      const bus = world.bus('reports');
      bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs));
      await bus.start();
      return () => bus.close();
    };
    const stop = await start();
    await world.pass(MINUTE_MS);
    expect(runs).toHaveLength(1);
    await stop();
    world.clock.advance(10 * MINUTE_MS);
    await start();
    await world.pass(2_000);
    expect(runs).toHaveLength(2);
    await world.pass(2 * MINUTE_MS);
    expect(runs).toHaveLength(4);
    expect(new Set(runs).size).toBe(4);
    await world.close();
  });

  it('leaves out a time that comes while its handler still runs, and tries a failed run again', async () => {
    const world = new BusWorld();
    const attempts: [number, number][] = [];
    let finish = (): void => {};
    const bus = world.bus('reports');
    const isSlow = new Promise<void>((resolve) => (finish = resolve));
    bus.schedule(
      'minutely',
      every(MINUTE_MS),
      async ({ atMs }, { attempt }) => {
        attempts.push([atMs, attempt]);
        if (attempts.length === 1) throw new Error('not yet');
        if (attempts.length === 2) await isSlow;
      },
      { retry: { attempts: 2, backoff: fixed(10) } },
    );
    await bus.start();
    const firstMs = every(MINUTE_MS).next(world.clock.nowMs())!;
    await world.pass(3 * MINUTE_MS);
    expect(attempts).toEqual([
      [firstMs, 1],
      [firstMs, 2],
    ]);
    finish();
    await world.pass(MINUTE_MS);
    expect(attempts.at(-1)).toEqual([firstMs + 3 * MINUTE_MS, 1]);
    await world.close();
  });

  it('gives a failed run all its attempts though later times have come, never beside another, and then buries it', async () => {
    const world = new BusWorld();
    const bus = world.bus('reports');
    const firstMs = every(MINUTE_MS).next(world.clock.nowMs())!;
    const attempts: boolean[] = [];
    let isBusy = false;
    const run = async ({ atMs }: { readonly atMs: number }): Promise<void> => {
      if (atMs === firstMs) {
        attempts.push(isBusy);
        throw new Error('never');
      }
      if (atMs !== firstMs + MINUTE_MS) return;
      isBusy = true;
      await new Promise<void>((resolve) => world.clock.after(4 * MINUTE_MS, resolve));
      isBusy = false;
    };
    const retry = { attempts: 3, backoff: fixed(3 * MINUTE_MS) };
    const lane = bus.schedule('minutely', every(MINUTE_MS), run, { retry });
    await bus.start();
    await world.pass(11 * MINUTE_MS);
    expect(attempts).toEqual([false, false, false]);
    expect(lane.health().deadLettered).toBe(1);
    await world.close();
  });

  it.each([
    ['once, while another process has sent the same', 1, 2],
    ['more often than a run has attempts', 7, 1],
  ])('runs each time once though the next tick cannot be sent %s', async (_, refusals, processes) => {
    const world = new BusWorld();
    const runs: number[] = [];
    let left = 0;
    const refuse: SendInterceptor = (next) => (exchange) => {
      if (left-- > 0) throw new Error('not now');
      return next(exchange);
    };
    const inTurn: Interceptor = (next) => async (exchange) => {
      await new Promise<void>((resolve) => world.clock.after(exchange.message.offset, resolve));
      return await next(exchange);
    };
    for (let at = 0; at < processes; at++) {
      const bus = world.bus('reports', { sendInterceptors: [refuse] });
      bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs), { interceptors: [inTurn] });
      await bus.start();
    }
    const firstMs = every(MINUTE_MS).next(world.clock.nowMs())!;
    left = refusals;
    await world.pass(3.5 * MINUTE_MS);
    expect(runs).toEqual([0, 1, 2].map((minute) => firstMs + minute * MINUTE_MS));
    await world.close();
  });

  it('follows its newest recurrence alone', async () => {
    const world = new BusWorld();
    const runs: number[] = [];
    const start = async (when: Recurrence): Promise<() => Promise<void>> => {
      const bus = world.bus('reports');
      bus.schedule('report', when, ({ atMs }) => void runs.push(atMs));
      await bus.start();
      return () => bus.close();
    };
    const stop = await start(every(7_000));
    await world.pass(8_000);
    await stop();
    runs.length = 0;
    await start(every(MINUTE_MS));
    await world.pass(3 * MINUTE_MS);
    expect(runs).toHaveLength(3);
    expect(runs.every((atMs) => atMs % MINUTE_MS === 0)).toBe(true);
    await world.close();
  });

  it('continues after a rolling deploy that changes its recurrence', async () => {
    const world = new BusWorld();
    const halfPast: Recurrence = { text: 'at :30', next: (ms) => every(MINUTE_MS).next(ms - 30_000)! + 30_000 };
    const runs: number[] = [];
    const [before, after] = [world.bus('reports'), world.bus('reports')];
    before.schedule('report', every(MINUTE_MS), () => {});
    after.schedule('report', halfPast, ({ atMs }) => void runs.push(atMs));
    await before.start();
    await after.start();
    await world.pass(3 * MINUTE_MS);
    await before.close();
    runs.length = 0;
    const firstMs = halfPast.next(world.clock.nowMs())!;
    await world.pass(3 * MINUTE_MS);
    expect(runs).toEqual([0, 1, 2].map((minute) => firstMs + minute * MINUTE_MS));
    await world.close();
  });

  it('runs each time once although a tick is lost', async () => {
    const world = new BusWorld();
    const runs: number[] = [];
    let sends = 0;
    const loseSecond: SendInterceptor = (next) => async (exchange) => (++sends === 2 ? undefined : next(exchange));
    const bus = world.bus('reports', { sendInterceptors: [loseSecond] });
    bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs));
    await bus.start();
    const firstMs = every(MINUTE_MS).next(world.clock.nowMs())!;
    await world.pass(4 * MINUTE_MS);
    expect(runs).toEqual([0, 1, 2, 3].map((minute) => firstMs + minute * MINUTE_MS));
    await world.close();
    expect(world.clock.pending).toBe(0);
  });

  it('reports health as down while it cannot send its next tick', async () => {
    const world = new BusWorld();
    let isDown = false;
    const reject: SendInterceptor = (next) => (exchange) => {
      if (isDown) throw new Error('not authorized');
      return next(exchange);
    };
    const bus = world.bus('reports', { sendInterceptors: [reject] });
    bus.schedule('minutely', every(MINUTE_MS), () => {});
    await bus.start();
    isDown = true;
    await world.pass(MINUTE_MS + 1_000);
    expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ reason: expect.stringContaining('authorized') }] });
    isDown = false;
    await world.pass(MINUTE_MS);
    expect(bus.health().status).toBe('up');
    await world.close();
  });

  it('waits for a time that is further away than the longest delay of a job', async () => {
    const world = new BusWorld();
    const DAY_MS = 1_440 * MINUTE_MS;
    const dueMs = world.clock.nowMs() + 370 * DAY_MS;
    const leapDay: Recurrence = { text: 'leap day', next: (ms) => (ms < dueMs ? dueMs : dueMs + 1_461 * DAY_MS) };
    const runs: number[] = [];
    const start = async () => {
      const bus = world.bus('reports');
      bus.schedule('leap', leapDay, ({ atMs }) => void runs.push(atMs));
      await bus.start();
      return bus;
    };
    const first = await start();
    await world.pass(6 * DAY_MS);
    await first.close();
    world.clock.advance(365 * DAY_MS);
    const second = await start();
    await world.pass(MINUTE_MS);
    expect(runs).toEqual([dueMs]);
    expect(second.health().status).toBe('up');
    await world.close();
  });

  it('refuses what is no recurrence, and two of one name', () => {
    expect(() => every(10)).toThrow('[MISUSE] every(10): give whole milliseconds');
    const bus = new BusWorld().bus('reports');
    bus.schedule('report', every(MINUTE_MS), () => {});
    expect(() => bus.schedule('report', every(MINUTE_MS), () => {})).toThrow('registered twice');
  });
});
