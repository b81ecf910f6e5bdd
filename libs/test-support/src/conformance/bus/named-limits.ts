import { expect, it } from '@jest/globals';
import { type Message, SlowDown, json, limit, queue, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';

const HOUR_MS = 3_600_000;
const cost = (tokens: number): number => tokens;
const customerOf = ({ key }: Message): string => key?.split('/')[0] ?? '';

/** Named limits, `SlowDown` and `batch.by`. */
export function describeNamedLimits(kit: Kit): void {
  const jobsOf = () => queue(kit.name('jobs'), json<number>(), { partitions: 1, retry: { attempts: 1 } });

  it('are not needed for SlowDown, which then holds the handler and uses no attempt', async () => {
    const [jobs, bus, seen] = [jobsOf(), kit.bus('shop'), [] as number[]];
    const run = (): void => {
      if (seen.push(performance.now()) === 1) throw new SlowDown(100);
    };
    const worker = bus.work(jobs, run, { concurrency: 1 });
    await bus.start();
    await Promise.all([bus.enqueue(jobs, 1), bus.enqueue(jobs, 2)]);
    await atLeast(3, seen);
    expect(seen[1]! - seen[0]!).toBeGreaterThanOrEqual(95);
    expect(worker.health()).toMatchObject({ holds: 1, deadLettered: 0 });
  });

  it('are not needed for batch.by, which keeps names apart', async () => {
    const [jobs, bus, names, seen] = [jobsOf(), kit.bus('shop'), [] as number[], [] as number[]];
    const run = (batch: number[], messages: Message[]): void => {
      names.push(new Set(messages.map(customerOf)).size);
      seen.push(...batch);
    };
    bus.work(jobs, run, { batch: { size: 10, by: customerOf } });
    await bus.start();
    await Promise.all(Array.from({ length: 20 }, (_, job) => bus.enqueue(jobs, job, { key: `${job % 2}/${job}` })));
    await atLeast(20, seen);
    expect(new Set(names)).toEqual(new Set([1]));
  });

  if (!kit.tested.features.globalRates) {
    it('that are named are rejected at start-up with the remedy', async () => {
      const starting = async (): Promise<void> => {
        const bus = kit.bus('shop');
        bus.work(jobsOf(), () => {}, { rate: { limit: limit('model') } });
        await bus.start();
      };
      await expect(starting()).rejects.toThrow(/UNSUPPORTED.*the limit model.*combined\(\)/);
    });
    return;
  }

  it('that are named pace a worker and a subscriber of two services together, by cost', async () => {
    const [jobs, events] = [jobsOf(), topic(kit.name('events'), json<number>())];
    const rate = { limit: limit(kit.name('model'), { perMs: 100, cost: 100 }), cost };
    const [[shop, search], seen] = [[kit.bus('shop'), kit.bus('search')], [] as number[]];
    shop.work(jobs, () => void seen.push(performance.now()), { rate });
    search.subscribe(events, () => void seen.push(performance.now()), { rate });
    await Promise.all([shop.start(), search.start()]);
    const startMs = performance.now(); // No permit is acquired before this.
    await Promise.all([1, 2, 3].flatMap(() => [shop.enqueue(jobs, 50), shop.publish(events, 50)]));
    await atLeast(6, seen);
    // Each run pays 50 ms, and the slack is 10 ms.
    for (const [at, atMs] of seen.entries()) expect(atMs - startMs).toBeGreaterThanOrEqual(at * 50 - 12);
  });

  it('that are named charge a batch its sum, and dead-letter a cost above the limit', async () => {
    const [jobs, bus, batches] = [jobsOf(), kit.bus('shop'), [] as { atMs: number; sum: number }[]];
    const rate = { limit: limit(kit.name('model'), { perMs: 100, cost: 100 }), cost };
    const run = (batch: number[]): void =>
      void batches.push({ atMs: performance.now(), sum: batch.reduce((sum, each) => sum + each, 0) });
    const worker = bus.work(jobs, run, { rate, batch: { size: 10 } });
    await bus.start();
    const startMs = performance.now();
    await Promise.all([101, ...Array<number>(12).fill(25)].map((tokens) => bus.enqueue(jobs, tokens)));
    await until('all have ended', () => worker.health().handled === 12 && worker.health().deadLettered === 1, WAIT_MS);
    expect(Math.max(...batches.map(({ sum }) => sum))).toBeLessThanOrEqual(100);
    // The last two batches may have been filling together. The others were paid for before the last one started.
    expect(batches.at(-1)!.atMs - startMs).toBeGreaterThanOrEqual(130);
  });

  it('that are named are held by SlowDown in every service, for one name only, until that is ended', async () => {
    const [refused, others] = [jobsOf(), jobsOf()];
    const rate = { limit: limit(kit.name('model')), by: customerOf };
    const [[shop, search], seen] = [[kit.bus('shop'), kit.bus('search')], [] as string[]];
    const first = shop.work(refused, () => Promise.reject(new SlowDown(HOUR_MS)), { rate });
    const second = search.work(others, (_, message) => void seen.push(customerOf(message)), { rate });
    await Promise.all([shop.start(), search.start()]);
    await shop.enqueue(refused, 0, { key: 'ada/0' });
    await until('the hold has begun', () => first.health().holds === 1, WAIT_MS);
    const { spend } = (await kit.engine()).capabilities.rates!;
    const probe = { group: `trunkline.limit.${rate.limit.name}`, spendMs: 0, slackMs: 0, mode: 'try' } as const;
    for (const name of ['paid/ada', 'held/ada'])
      await until('the hold is stored', async () => !(await spend({ ...probe, name })).isAcquired, WAIT_MS);
    for (const key of ['ada/1', 'bob/1']) await shop.enqueue(others, 0, { key });
    await until('the other service names the hold', () => /SlowDown holds/.test(second.health().notice ?? ''), WAIT_MS);
    expect(await atLeast(1, seen)).toEqual(['bob']);
    expect([shop.health().status, search.health().status]).toEqual(['up', 'up']);
    expect(first.health().deadLettered).toBe(0);

    const [ada, bob] = [search.hold(rate.limit, 'ada'), search.hold(rate.limit, 'bob')];
    expect(Math.round(((await ada.untilMs())! - Date.now()) / HOUR_MS)).toBe(1);
    expect({ ada: await ada.end(), bob: await bob.end() }).toEqual({ ada: true, bob: false });
    expect(await ada.untilMs()).toBeUndefined();
  });
}
