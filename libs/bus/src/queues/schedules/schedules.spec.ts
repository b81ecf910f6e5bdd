import { describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import type { Interceptor, SendInterceptor } from '../../core/interceptor.js';
import { fixed } from '../../core/options/retry.js';
import { schedulesIn } from '../job-store/queue-summary.js';
import { type Recurrence, every } from './recurrence.js';

const MINUTE_MS = 60_000;

describe.each([
  ['the job store', true],
  ['the log-based store', false],
])('a schedule on %s', (_store, jobStore) => {
  it('runs at each of its times, in one process of the service', async () => {
    const harness = new BusWorld({ jobStore });
    const runs: [string, number][] = [];
    const buses = ['a', 'b', 'c'].map((name) => {
      const bus = harness.bus('reports');
      bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push([name, atMs]));
      return bus;
    });
    await Promise.all(buses.map((bus) => bus.start()));
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    await harness.pass(5 * MINUTE_MS);
    const times = runs.map(([, atMs]) => atMs);
    expect(times).toEqual([0, 1, 2, 3, 4].map((minute) => firstMs + minute * MINUTE_MS));
    await harness.close();
  });

  it('continues with one tick, however many processes sent the first', async () => {
    const harness = new BusWorld({ jobStore });
    const buses = ['a', 'b', 'c'].map(() => harness.bus('reports'));
    for (const bus of buses) bus.schedule('minutely', every(MINUTE_MS), () => {});
    await Promise.all(buses.map((bus) => bus.start()));
    await harness.pass(5 * MINUTE_MS);
    const ticks: number[] = [];
    const sent = queue(jobStore ? 'reports.tl-schedules' : 'reports.minutely.schedule', json<{ atMs: number }>());
    for await (const { payload } of buses[0]!.history(sent)) ticks.push(payload.atMs);
    expect(ticks.filter((atMs) => atMs > ticks[0]! && atMs <= harness.clock.nowMs())).toHaveLength(4);
    await harness.close();
  });

  it('outlives its processes, and runs once for the times that it missed', async () => {
    const harness = new BusWorld({ jobStore });
    const runs: number[] = [];
    const start = async (): Promise<() => Promise<void>> => {
      const bus = harness.bus('reports');
      bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs));
      await bus.start();
      return () => bus.close();
    };
    const stop = await start();
    await harness.pass(MINUTE_MS);
    expect(runs).toHaveLength(1);
    await stop();
    harness.clock.advance(10 * MINUTE_MS);
    await start();
    await harness.pass(2_000);
    expect(runs).toHaveLength(2);
    await harness.pass(2 * MINUTE_MS);
    expect(runs).toHaveLength(4);
    expect(new Set(runs).size).toBe(4);
    await harness.close();
  });

  it('skips a time while its handler is still running, and retries a failed run', async () => {
    const harness = new BusWorld({ jobStore });
    const attempts: [number, number][] = [];
    let finish = (): void => {};
    const bus = harness.bus('reports');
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
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    await harness.pass(3 * MINUTE_MS);
    expect(attempts).toEqual([
      [firstMs, 1],
      [firstMs, 2],
    ]);
    finish();
    await harness.pass(MINUTE_MS);
    expect(attempts.at(-1)).toEqual([firstMs + 3 * MINUTE_MS, 1]);
    await harness.close();
  });

  it('reports the times that it skips behind a hung run, and counts only runs as handled', async () => {
    const harness = new BusWorld({ jobStore });
    const logger = new RecordingLogger();
    const bus = harness.bus('reports', { logger });
    let finish = (): void => {};
    const hung = new Promise<void>((resolve) => (finish = resolve));
    const handler = bus.schedule('minutely', every(MINUTE_MS), () => hung);
    await bus.start();
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    await harness.pass(firstMs - harness.clock.nowMs() + 3.5 * MINUTE_MS);
    expect(handler.health()).toMatchObject({ handled: 0, skipped: 3, notice: expect.stringContaining('3 scheduled') });
    expect(handler.health().stalledMs).toBeGreaterThan(2 * MINUTE_MS);
    expect(logger.messages('warn')).toEqual(
      [1, 2].map((minute) => expect.stringContaining(new Date(firstMs + minute * MINUTE_MS).toISOString())),
    );
    finish();
    await harness.pass(MINUTE_MS);
    expect(handler.health()).toMatchObject({ handled: 2, skipped: 3, stalledMs: 0 });
    expect(handler.health().notice).toBeUndefined();
    await harness.close();
  });

  it.each([
    ['down', undefined],
    ['up', 60 * MINUTE_MS],
  ])('is %s when a run has blocked it for over five minutes, with timeoutMs %s', async (status, timeoutMs) => {
    const harness = new BusWorld({ jobStore });
    const bus = harness.bus('reports');
    let finish = (): void => {};
    const hung = new Promise<void>((resolve) => (finish = resolve));
    bus.schedule('minutely', every(MINUTE_MS), () => hung, timeoutMs === undefined ? {} : { timeoutMs });
    await bus.start();
    await harness.pass(every(MINUTE_MS).next(harness.clock.nowMs())! - harness.clock.nowMs() + 5.5 * MINUTE_MS);
    expect(bus.health().status).toBe('up');
    await harness.pass(MINUTE_MS);
    expect(bus.health().status).toBe(status);
    expect(bus.health().lanes[0]!.reason ?? '').toMatch(status === 'up' ? /^$/ : /6 scheduled times.*timeoutMs/);
    finish();
    await harness.pass(1);
    expect(bus.health().status).toBe('up');
    await harness.close();
  });

  it('is drained only when its run has ended, whatever the other schedules of its service do', async () => {
    const harness = new BusWorld({ jobStore });
    let finish = (): void => {};
    const slow = new Promise<void>((resolve) => (finish = resolve));
    const [both, other, admin] = [harness.bus('shop.eu'), harness.bus('shop.eu'), harness.bus('admin')];
    both.schedule('daily.report', every(MINUTE_MS), () => slow);
    for (const bus of [both, other])
      bus.schedule('busy', every(MINUTE_MS), () => new Promise((resolve) => harness.clock.after(50_000, resolve)));
    await Promise.all([both.start(), other.start(), admin.start()]);
    await harness.pass(every(MINUTE_MS).next(harness.clock.nowMs())! - harness.clock.nowMs() + 2_000);
    let isDrained = false;
    const group = admin.group(queue('shop.eu.daily.report.schedule', json()));
    const draining = group.drain().then(() => (isDrained = true));
    await harness.pass(10_000);
    expect(isDrained).toBe(false);
    finish();
    await harness.pass(5_000);
    expect(isDrained).toBe(true);
    await Promise.all([draining, harness.pass(40_000)]);
    await harness.close();
  });

  it('gives a missed time its late run after the run that a stopped process left unacknowledged', async () => {
    const harness = new BusWorld({ jobStore });
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    const stopped = harness.bus('reports');
    const interrupted = stopped.schedule('minutely', every(MINUTE_MS), () => new Promise(() => {}));
    await stopped.start();
    await harness.pass(firstMs - harness.clock.nowMs() + 1_000);
    await Promise.all([interrupted.close(0), harness.pass(2_000)]);
    await harness.pass(MINUTE_MS);
    const minutes: number[] = [];
    const bus = harness.bus('reports');
    const handler = bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => {
      minutes.push((atMs - firstMs) / MINUTE_MS);
      return new Promise<void>((resolve) => harness.clock.after(5_000, resolve));
    });
    await bus.start();
    await harness.pass(30_000);
    expect({ minutes, skipped: handler.health().skipped }).toEqual({ minutes: [0, 1], skipped: 0 });
    await harness.close();
  });

  it('gives a failed run all its attempts after later times, never concurrently with another run, then dead-letters it', async () => {
    const harness = new BusWorld({ jobStore });
    const bus = harness.bus('reports');
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    const attempts: boolean[] = [];
    let isBusy = false;
    const run = async ({ atMs }: { readonly atMs: number }): Promise<void> => {
      if (atMs === firstMs) {
        attempts.push(isBusy);
        throw new Error('never');
      }
      if (atMs !== firstMs + MINUTE_MS) return;
      isBusy = true;
      await new Promise<void>((resolve) => harness.clock.after(4 * MINUTE_MS, resolve));
      isBusy = false;
    };
    const retry = { attempts: 3, backoff: fixed(3 * MINUTE_MS) };
    const handler = bus.schedule('minutely', every(MINUTE_MS), run, { retry });
    await bus.start();
    await harness.pass(11 * MINUTE_MS);
    expect(attempts).toEqual([false, false, false]);
    expect(handler.health().deadLettered).toBe(1);
    await harness.close();
  });

  it.each([
    ['once, while another process has sent the same tick', 1, 2],
    ['more often than a run has attempts', 7, 1],
  ])('runs each time once although the next tick cannot be sent %s', async (_, rejections, processes) => {
    const harness = new BusWorld({ jobStore });
    const runs: number[] = [];
    let left = 0;
    const reject: SendInterceptor = (next) => (exchange) => {
      if (left-- > 0) throw new Error('not now');
      return next(exchange);
    };
    const inOffsetOrder: Interceptor = (next) => async (exchange) => {
      await new Promise<void>((resolve) => harness.clock.after(exchange.message.offset, resolve));
      return await next(exchange);
    };
    for (let at = 0; at < processes; at++) {
      const bus = harness.bus('reports', { sendInterceptors: [reject] });
      bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs), { interceptors: [inOffsetOrder] });
      await bus.start();
    }
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    left = rejections;
    await harness.pass(3.5 * MINUTE_MS);
    expect(runs).toEqual([0, 1, 2].map((minute) => firstMs + minute * MINUTE_MS));
    await harness.close();
  });

  it('follows only its newest recurrence', async () => {
    const harness = new BusWorld({ jobStore });
    const runs: number[] = [];
    const start = async (when: Recurrence): Promise<() => Promise<void>> => {
      const bus = harness.bus('reports');
      bus.schedule('report', when, ({ atMs }) => void runs.push(atMs));
      await bus.start();
      return () => bus.close();
    };
    const stop = await start(every(7_000));
    await harness.pass(8_000);
    await stop();
    runs.length = 0;
    await start(every(MINUTE_MS));
    await harness.pass(3 * MINUTE_MS);
    expect(runs).toHaveLength(3);
    expect(runs.every((atMs) => atMs % MINUTE_MS === 0)).toBe(true);
    await harness.close();
  });

  it('continues after a rolling deploy that changes its recurrence', async () => {
    const harness = new BusWorld({ jobStore });
    const halfPast: Recurrence = { text: 'at :30', next: (ms) => every(MINUTE_MS).next(ms - 30_000)! + 30_000 };
    const runs: number[] = [];
    const [before, after] = [harness.bus('reports'), harness.bus('reports')];
    before.schedule('report', every(MINUTE_MS), () => {});
    after.schedule('report', halfPast, ({ atMs }) => void runs.push(atMs));
    await before.start();
    await after.start();
    await harness.pass(3 * MINUTE_MS);
    await before.close();
    runs.length = 0;
    const firstMs = halfPast.next(harness.clock.nowMs())!;
    await harness.pass(3 * MINUTE_MS);
    expect(runs).toEqual([0, 1, 2].map((minute) => firstMs + minute * MINUTE_MS));
    await harness.close();
  });

  it('runs each time once although a tick is lost', async () => {
    const harness = new BusWorld({ jobStore });
    const runs: number[] = [];
    let sends = 0;
    const loseSecond: SendInterceptor = (next) => async (exchange) => (++sends === 2 ? undefined : next(exchange));
    const bus = harness.bus('reports', { sendInterceptors: [loseSecond] });
    bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs));
    await bus.start();
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    await harness.pass(4 * MINUTE_MS);
    expect(runs).toEqual([0, 1, 2, 3].map((minute) => firstMs + minute * MINUTE_MS));
    await harness.close();
    expect(harness.clock.pending).toBe(0);
  });

  it('reports health as down while it cannot send its next tick', async () => {
    const harness = new BusWorld({ jobStore });
    let isDown = false;
    const reject: SendInterceptor = (next) => (exchange) => {
      if (isDown) throw new Error('not authorized');
      return next(exchange);
    };
    const bus = harness.bus('reports', { sendInterceptors: [reject] });
    bus.schedule('minutely', every(MINUTE_MS), () => {});
    await bus.start();
    isDown = true;
    await harness.pass(MINUTE_MS + 1_000);
    expect(bus.health()).toMatchObject({ status: 'down', lanes: [{ reason: expect.stringContaining('authorized') }] });
    isDown = false;
    await harness.pass(MINUTE_MS);
    expect(bus.health().status).toBe('up');
    await harness.close();
  });

  it('waits for a time that is further away than the longest delay of a job', async () => {
    const harness = new BusWorld({ jobStore });
    const DAY_MS = 1_440 * MINUTE_MS;
    const dueMs = harness.clock.nowMs() + 370 * DAY_MS;
    const leapDay: Recurrence = { text: 'leap day', next: (ms) => (ms < dueMs ? dueMs : dueMs + 1_461 * DAY_MS) };
    const runs: number[] = [];
    const start = async () => {
      const bus = harness.bus('reports');
      bus.schedule('leap', leapDay, ({ atMs }) => void runs.push(atMs));
      await bus.start();
      return bus;
    };
    const first = await start();
    await harness.pass(6 * DAY_MS);
    await first.close();
    harness.clock.advance(365 * DAY_MS);
    const second = await start();
    await harness.pass(MINUTE_MS);
    expect(runs).toEqual([dueMs]);
    expect(second.health().status).toBe('up');
    await harness.close();
  });

  it('rejects an invalid recurrence and a duplicate name', () => {
    expect(() => every(10)).toThrow('[MISUSE] every() needs an integer from 1000 to 31536000000 ms (365 days), got 10');
    const bus = new BusWorld({ jobStore }).bus('reports');
    bus.schedule('report', every(MINUTE_MS), () => {});
    expect(() => bus.schedule('report', every(MINUTE_MS), () => {})).toThrow('registered twice');
  });
});

it('lists the start of a hung run as the last one, however many times it has skipped', async () => {
  const harness = new BusWorld();
  const engine = new MemoryEngine({ store: harness.store, clock: harness.clock, jobStore: true });
  const bus = harness.bus('reports', { engine });
  const hung = Promise.withResolvers<void>();
  bus.schedule('minutely', every(MINUTE_MS), () => hung.promise);
  await bus.start();
  const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
  await harness.pass(30 * MINUTE_MS);
  const stored = await engine.capabilities.jobs!.find('reports.tl-schedules');
  const summary = (await schedulesIn(stored!, 'reports.tl-schedules'))[0]?.[1].summary;
  hung.resolve();
  await harness.close();
  expect(summary!.lastAtMs).toBeGreaterThanOrEqual(firstMs);
  expect(summary!.lastAtMs).toBeLessThan(firstMs + MINUTE_MS);
});
