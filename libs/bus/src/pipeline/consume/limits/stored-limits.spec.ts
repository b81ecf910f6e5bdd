import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { sleep, utf8 } from '@trunkline/kernel';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../../bus.js';
import { json } from '../../../core/contracts/codec.js';
import { call, queue, topic } from '../../../core/contracts/contract.js';
import type { GroupLimitChanges } from '../../../core/options/group-limits.js';

const Sync = queue('sync', json<number>());
const times = (count: number, send: (index: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, index) => send(index)));

let buses: Bus[];
let clock: VirtualClock;
// A bus with a run in flight closes only when its timers fire.
afterEach(() => Promise.all([...buses.map((bus) => bus.close()), clock.pass(0)]));

async function setUp(change: (engine: MemoryEngine) => void = () => {}) {
  clock = new VirtualClock();
  const store = new MemoryStore();
  const engines = [0, 1].map(() => new MemoryEngine({ clock, store }));
  engines.forEach(change);
  buses = engines.map((engine) => new Bus({ service: 'shop', engine, clock, random: nodeRandom }));
  await Promise.all(buses.map((bus) => bus.start()));
  const bus = buses[0]!;
  const write = (key: string, value: string) =>
    engines[0]!.publish([{ channel: 'trunkline.pauses', key: utf8(key), value: utf8(value), headers: new Map() }]);
  return { bus, write, group: bus.group(Sync) };
}

describe('stored limits', () => {
  it('replace the rate of a handler, keep its `by`, and give way to it again', async () => {
    const { bus, group } = await setUp();
    const started: string[] = [];
    const rate = { count: 1, perMs: 60_000, by: ({ key }: { key?: string | undefined }) => key ?? '' };
    await bus.work(Sync, (_, { key }) => void started.push(key!), { rate }).ready();
    await times(40, (job) => bus.enqueue(Sync, job, { key: job % 2 === 0 ? 'a' : 'b' }));
    await clock.pass(1_000);
    expect(started.splice(0).sort()).toEqual(['a', 'b']);
    await group.setLimits({ rate: { count: 3, perMs: 60_000 } });
    await clock.pass(1_000);
    expect(started.splice(0).sort()).toEqual(['a', 'a', 'a', 'b', 'b', 'b']);
    await group.clearLimits();
    await clock.pass(100_000);
    expect(started.sort()).toEqual(['a', 'b']);
  });

  it('share a global rate among processes', async () => {
    const { bus, group } = await setUp();
    let started = 0;
    await Promise.all(buses.map((each) => each.work(Sync, () => void started++).ready()));
    await group.setLimits({ rate: { count: 5, perMs: 60_000, global: true } });
    await clock.pass(10);
    await times(40, (job) => bus.enqueue(Sync, job));
    await clock.pass(90_000);
    expect(started).toBe(10);
  });

  it("raise and lower a handler's own globalConcurrency", async () => {
    const { bus, group } = await setUp();
    let running = 0;
    const counts: number[] = [];
    const handle = async () => {
      counts.push(++running);
      await sleep(clock, 500);
      running -= 1;
    };
    await Promise.all(buses.map((each) => each.work(Sync, handle, { globalConcurrency: 3 }).ready()));
    await times(80, (job) => bus.enqueue(Sync, job));
    const peaks: number[] = [];
    for (const globalConcurrency of [7, 1, null]) {
      await group.setLimits({ globalConcurrency });
      await clock.pass(1_000);
      counts.length = 0;
      await clock.pass(1_000);
      peaks.push(Math.max(...counts));
    }
    await clock.pass(60_000);
    expect(peaks).toEqual([7, 1, 3]);
  });

  it('count batches, and report the limits that a batch handler cannot follow', async () => {
    const { bus, group } = await setUp();
    const sizes: number[] = [];
    const handle = (jobs: number[]) => (sizes.push(jobs.length), sleep(clock, 1_000).then(() => {}));
    const worker = bus.work(Sync, handle, { batch: { size: 5 } });
    await worker.ready();
    await group.setLimits({ concurrency: 3, globalConcurrency: 1 });
    await clock.pass(10);
    await times(30, (job) => bus.enqueue(Sync, job));
    await clock.pass(500);
    const [first, health] = [[...sizes], worker.health()];
    await clock.pass(5_000);
    expect(first).toEqual([5, 5, 5]);
    expect(health.limits).toEqual({ concurrency: 3 });
    expect(health.notice).toBe("the group's globalConcurrency is ignored, because the handler takes batches");
  });

  it('apply to one group only, and are independent of its pause', async () => {
    const { bus } = await setUp();
    const Orders = topic('orders', json<number>());
    const [own, mail] = [bus.subscribe(Orders, () => {}), bus.subscribe(Orders, () => {}, { group: 'mail' })];
    await Promise.all([own.ready(), mail.ready()]);
    const group = bus.group(Orders, 'shop.mail');
    await group.pause();
    await group.setLimits({ concurrency: 2, rate: null });
    await clock.pass(10);
    expect(mail.health()).toMatchObject({ state: 'paused', limits: { concurrency: 2 } });
    await group.resume();
    await clock.pass(10);
    expect(mail.health()).toMatchObject({ state: 'running', limits: { concurrency: 2 } });
    expect({ own: own.health().limits, isPaused: await group.isPaused() }).toEqual({ own: undefined, isPaused: false });
  });

  it('ignore invalid records and the limits of a later release', async () => {
    const { bus, group, write } = await setUp();
    const worker = bus.work(Sync, () => {});
    await worker.ready();
    await group.setLimits({ concurrency: 2 });
    await write('sync.workers/limits/laterLimit', '3');
    await write('sync.workers/limits/rate', '{');
    await write('sync.workers/limits/globalConcurrency', '0');
    await clock.pass(10);
    const { state, limits } = worker.health();
    const expected = { state: 'running', limits: { concurrency: 2 }, stored: { concurrency: 2 } };
    expect({ state, limits, stored: await group.getLimits() }).toEqual(expected);
  });

  it('report an engine that cannot change the concurrency of a running subscription', async () => {
    const { bus } = await setUp((engine) => {
      const subscribe = engine.subscribe.bind(engine);
      engine.subscribe = async (...args) => Object.assign(await subscribe(...args), { resize: undefined });
    });
    const Orders = topic('orders', json<number>());
    const subscriber = bus.subscribe(Orders, () => {});
    await subscriber.ready();
    await bus.group(Orders).setLimits({ concurrency: 2 });
    await clock.pass(10);
    expect(subscriber.health().notice).toMatch(/new concurrency only after a restart/);
  });

  it.each<[unknown, string]>([
    [undefined, 'the limits must be an object, got undefined'],
    [{ concurrency: 0 }, 'concurrency must be an integer from 1 to 10000, got 0'],
    [{ concurrency: '4' }, 'concurrency must be an integer from 1 to 10000, got string'],
    [{ concurrency: 1, globalConcurrency: 1.5 }, 'globalConcurrency must be an integer from 1 to 100000, got 1.5'],
    [{ rate: 5 }, 'rate must be an object with count and perMs, got number'],
    [{ rate: { count: 5 } }, 'rate.perMs must be an integer from 1 to 86400000, got undefined'],
    [{ rate: { count: 5, perMs: 1, by: () => '' } }, 'rate.by cannot be stored; use count, perMs and global'],
    [{ rate: { count: 5, perMs: 1, global: 'yes' } }, 'rate.global must be a boolean, got string'],
    [
      { constructor: 1 },
      'there is no limit "constructor"; use concurrency, globalConcurrency, rate, tenantConcurrency, tenantRate',
    ],
  ])('reject %j, and store nothing', async (limits, detail) => {
    const { group } = await setUp();
    await expect(group.setLimits(limits as GroupLimitChanges)).rejects.toMatchObject({
      code: 'MISUSE',
      detail: `sync.workers: ${detail}`,
    });
    expect(await group.getLimits()).toEqual({});
  });

  it('are rejected for a call', async () => {
    const { bus } = await setUp();
    const group = bus.group(call('price', { request: json<number>(), reply: json<number>() }));
    await expect(group.setLimits({ concurrency: 1 })).rejects.toMatchObject({ code: 'UNSUPPORTED' });
  });
});
