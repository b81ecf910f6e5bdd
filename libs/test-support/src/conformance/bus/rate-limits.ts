import { describe, expect, it } from '@jest/globals';
import { type Message, json, queue } from '@trunkline/bus';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { until } from '../../until.js';
import { describeNamedLimits } from './named-limits.js';

export function describeBusRates(kit: Kit): void {
  const jobsOf = (partitions = 1) => queue(kit.name('jobs'), json<number>(), { partitions });
  const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

  describe('rate limits', () => {
    describePriorities(kit);
    describeNamedLimits(kit);

    it('are enforced, and waiting for a permit does not count as an attempt', async () => {
      const jobs = jobsOf();
      const clock = kit.clock();
      clock.run(); // No stall can then separate a permit from the start of its handler.
      const bus = kit.bus('shop', { clock });
      const seen: { readonly atMs: number; readonly attempt: number }[] = [];
      const rate = { count: 5, perMs: 200 };
      bus.work(jobs, (_, { attempt }) => void seen.push({ atMs: clock.nowMs(), attempt }), { rate, order: 'none' });
      await bus.start();
      await Promise.all(numbers(15).map((job) => bus.enqueue(jobs, job)));
      await atLeast(15, seen);
      expect(seen.every(({ attempt }) => attempt === 1)).toBe(true);
      for (const [at, { atMs }] of seen.slice(5).entries()) {
        expect(atMs - seen[at]!.atMs).toBeGreaterThanOrEqual(rate.perMs);
      }
    });

    it('are enforced per key', async () => {
      const jobs = jobsOf();
      const bus = kit.bus('shop');
      const seen: string[] = [];
      const rate = { count: 1, perMs: 60_000, by: ({ key }: Message) => key ?? '' };
      bus.work(jobs, (job, { key }) => void seen.push(`${key} ${job}`), { rate });
      await bus.start();
      for (const job of numbers(3)) await bus.enqueue(jobs, job, { key: 'a' });
      await bus.enqueue(jobs, 9, { key: 'b' });
      await atLeast(2, seen);
      expect(seen.toSorted()).toEqual(['a 0', 'b 9']);
    });

    it('are enforced after a pause: permits do not accumulate', async () => {
      const jobs = jobsOf();
      const clock = kit.clock();
      clock.run();
      const bus = kit.bus('shop', { clock });
      const seenMs: number[] = [];
      const rate = { count: 2, perMs: 300 };
      const handler = bus.work(jobs, () => void seenMs.push(clock.nowMs()), { rate, order: 'none' });
      await bus.start();
      await Promise.all(numbers(8).map((job) => bus.enqueue(jobs, job)));
      await atLeast(2, seenMs);
      handler.pause();
      const pausedMs = clock.nowMs();
      await until('three more intervals have passed', () => clock.nowMs() - pausedMs > 3 * rate.perMs, WAIT_MS);
      handler.resume();
      await atLeast(8, seenMs);
      for (const [at, atMs] of seenMs.slice(2).entries()) {
        expect(atMs - seenMs[at]!).toBeGreaterThanOrEqual(rate.perMs);
      }
    });

    if (kit.tested.features.globalRates) describeGlobalRates(kit);
    else {
      it('that are global are rejected at start-up with the reason', async () => {
        const rate = { count: 1, perMs: 1_000, global: true };
        const starting = async (): Promise<void> => {
          const bus = kit.bus('shop');
          bus.work(jobsOf(), () => {}, { rate });
          await bus.start();
        };
        await expect(starting()).rejects.toThrow(/needs the globalRates feature/);
      });
    }
  });
}

function describeGlobalRates(kit: Kit): void {
  it('that are global are shared by two processes', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 2, sharing: 'partitions' });
    const rate = { count: 5, perMs: 300, global: true };
    const seen: { readonly by: number; readonly atMs: number; readonly attempt: number }[] = [];
    const workers = [0, 1].map((by) => {
      const bus = kit.bus('shop');
      const handler = bus.work(jobs, (_, { attempt }) => void seen.push({ by, atMs: Date.now(), attempt }), { rate });
      return { bus, handler };
    });
    await Promise.all(workers.map(({ bus }) => bus.start()));
    await until(
      'each worker has one partition',
      () => workers.every(({ handler }) => handler.health().assigned.length === 1),
      WAIT_MS,
    );
    const startMs = Date.now(); // No permit is acquired before this.
    await Promise.all(Array.from({ length: 30 }, (_, job) => workers[0]!.bus.enqueue(jobs, job, { key: `key${job}` })));
    await atLeast(30, seen);
    expect(new Set(seen.map(({ by }) => by)).size).toBe(2);
    expect(seen.every(({ attempt }) => attempt === 1)).toBe(true);
    for (const [at, atMs] of seen
      .map((each) => each.atMs)
      .toSorted((left, right) => left - right)
      .entries()) {
      const round = Math.floor(at / rate.count);
      expect(atMs - startMs).toBeGreaterThanOrEqual(round * rate.perMs - 2); // The clocks have millisecond resolution.
    }
  });

  it('that are global are enforced per name', async () => {
    const jobs = queue(kit.name('mails'), json<number>(), { partitions: 4 });
    const domainOf = ({ key }: Message): string => key?.split('@')[1] ?? '';
    const rate = { count: 1, perMs: 60_000, global: true, by: domainOf };
    const seen: string[] = [];
    const buses = [0, 1].map(() => kit.bus('shop'));
    for (const bus of buses) bus.work(jobs, (_, message) => void seen.push(domainOf(message)), { rate });
    await Promise.all(buses.map((bus) => bus.start()));
    const names = Array.from({ length: 8 }, (_, at) => `to${at}`);
    await Promise.all(names.map((name) => buses[0]!.enqueue(jobs, 0, { key: `${name}@a.example` })));
    await atLeast(1, seen);
    await Promise.all(names.map((name) => buses[0]!.enqueue(jobs, 0, { key: `${name}@b.example` })));
    await atLeast(2, seen);
    expect(seen).toEqual(['a.example', 'b.example']);
  });
}

function describePriorities(kit: Kit): void {
  it('give the next permit to a job of a higher priority', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 1, priorities: true });
    const bus = kit.bus('shop');
    const seen: (string | null)[] = [];
    /** For each job, the number that had started when it first needed a permit. */
    const arrivals = new Map<string | null, number>();
    const by = ({ key }: Message): string => (arrivals.set(key, arrivals.get(key) ?? seen.length), 'all');
    bus.work(jobs, (_, { key }) => void seen.push(key), { rate: { count: 1, perMs: 100, by } });
    await bus.start();
    await Promise.all(Array.from({ length: 40 }, (_, job) => bus.enqueue(jobs, job, { key: `${job}` })));
    await until('the backlog waits', () => arrivals.size === 40, WAIT_MS);
    await bus.enqueue(jobs, 0, { key: 'urgent', priority: 'high' });
    await until('the urgent job has run', () => seen.includes('urgent'), WAIT_MS);
    // A few jobs may already have had their permits.
    expect(seen.indexOf('urgent') - arrivals.get('urgent')!).toBeLessThan(10);
  });
}
