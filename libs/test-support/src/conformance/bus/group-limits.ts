import { describe, expect, it } from '@jest/globals';
import { type Bus, type GroupLimits, type RegisteredHandler, json, queue, topic } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast, ticks } from '../kit.js';
import { until } from '../../until.js';

/** Handlers that run until the test finishes them. */
class Runs {
  /** For each start, the number of handlers that were then running. */
  readonly starts: number[] = [];
  readonly #finishers: (() => void)[] = [];
  #isOpen = false;

  readonly handle = (): Promise<void> =>
    new Promise((resolve) => {
      this.starts.push(this.#finishers.push(resolve));
      if (this.#isOpen) this.finish(1);
    });

  finish(count: number): void {
    for (const resolve of this.#finishers.splice(0, count)) resolve();
  }

  finishAll(): void {
    this.#isOpen = true;
    this.finish(Infinity);
  }
}

async function applied(handlers: readonly RegisteredHandler[], limits: GroupLimits | undefined): Promise<void> {
  const has = (handler: RegisteredHandler): boolean =>
    JSON.stringify(handler.health().limits) === JSON.stringify(limits);
  await until('the limits are applied', () => handlers.every(has), WAIT_MS);
}

export function describeGroupLimits(kit: Kit): void {
  const jobsOf = () => queue(kit.name('jobs'), json<number>());
  const startAdmin = async (): Promise<Bus> => {
    const bus = kit.bus('shop');
    await bus.start();
    return bus;
  };
  const times = (count: number, send: (index: number) => Promise<unknown>): Promise<unknown> =>
    Promise.all(Array.from({ length: count }, (_, index) => send(index)));

  describe('stored limits', () => {
    it.each(['worker', 'subscriber'])('set, raise, lower and restore the concurrency of a %s', async (kind) => {
      const [jobs, events] = [jobsOf(), topic(kit.name('events'), json<number>())];
      const [admin, bus, runs] = [await startAdmin(), kit.bus('shop'), new Runs()];
      const group = admin.group(kind === 'worker' ? jobs : events);
      await group.setLimits({ concurrency: 2 });
      const options = { concurrency: 4, order: 'none' } as const;
      const handler =
        kind === 'worker' ? bus.work(jobs, runs.handle, options) : bus.subscribe(events, runs.handle, options);
      await bus.start();
      await times(20, (each) => (kind === 'worker' ? bus.enqueue(jobs, each) : bus.publish(events, each)));
      await atLeast(2, runs.starts);
      runs.finish(1);
      await atLeast(3, runs.starts);
      await group.setLimits({ concurrency: 6 });
      await atLeast(7, runs.starts);
      await group.setLimits({ concurrency: 1 });
      await applied([handler], { concurrency: 1 });
      runs.finish(6);
      await atLeast(8, runs.starts);
      await group.clearLimits();
      await atLeast(11, runs.starts);
      await ticks(20);
      expect(runs.starts).toEqual([1, 2, 2, 3, 4, 5, 6, 1, 2, 3, 4]);
      runs.finishAll();
      await atLeast(20, runs.starts);
    });

    it('hold jobs back by a rate without using attempts, and free them in key order when it is removed', async () => {
      const [jobs, admin, bus] = [jobsOf(), await startAdmin(), kit.bus('shop')];
      const handled: (readonly [number, number])[] = [];
      const worker = bus.work(jobs, (job, { attempt }) => void handled.push([job, attempt]));
      await bus.start();
      const rate = { count: 2, perMs: 3_600_000 };
      await admin.group(jobs).setLimits({ rate });
      await applied([worker], { rate });
      await times(6, (job) => bus.enqueue(jobs, job, { key: 'account' }));
      await atLeast(2, handled);
      await admin.group(jobs).setLimits({ concurrency: 3 });
      await applied([worker], { concurrency: 3, rate });
      expect({ handled: handled.length, stored: await admin.group(jobs).getLimits() }).toEqual({
        handled: 2,
        stored: { concurrency: 3, rate },
      });
      await admin.group(jobs).setLimits({ rate: null });
      expect(await atLeast(6, handled)).toEqual([0, 1, 2, 3, 4, 5].map((job) => [job, 1]));
      expect(await admin.group(jobs).getLimits()).toEqual({ concurrency: 3 });
    });

    if (kit.tested.features.globalConcurrency !== true) {
      it('are rejected if they need limits across processes, and nothing is stored', async () => {
        const group = (await startAdmin()).group(jobsOf());
        for (const limit of [{ globalConcurrency: 2 }, { rate: { count: 1, perMs: 1, global: true } }])
          await expect(group.setLimits({ concurrency: 1, ...limit })).rejects.toMatchObject({ code: 'UNSUPPORTED' });
        expect(await group.getLimits()).toEqual({});
      });
      return;
    }

    it('limit two processes together, counting the jobs that were already running', async () => {
      const [jobs, admin, runs] = [jobsOf(), await startAdmin(), new Runs()];
      const buses = [kit.bus('shop'), kit.bus('shop')];
      const workers = buses.map((bus) => bus.work(jobs, runs.handle, { concurrency: 4 }));
      await Promise.all(buses.map((bus) => bus.start()));
      await times(3, (job) => buses[0]!.enqueue(jobs, job));
      await atLeast(3, runs.starts);
      await admin.group(jobs).setLimits({ globalConcurrency: 4 });
      await applied(workers, { globalConcurrency: 4 });
      await times(20, (job) => buses[0]!.enqueue(jobs, job));
      for (let finished = 0; finished < 5; finished++) {
        await atLeast(4 + finished, runs.starts);
        runs.finish(1);
      }
      await atLeast(9, runs.starts);
      expect(Math.max(...runs.starts)).toBe(4);
      await admin.group(jobs).clearLimits();
      await until('both are full', () => runs.starts.at(-1) === 8, WAIT_MS);
      runs.finishAll();
      await atLeast(23, runs.starts);
    });
  });
}
