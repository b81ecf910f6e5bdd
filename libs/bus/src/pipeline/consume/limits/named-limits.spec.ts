import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { silentLogger, sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../../bus.js';
import { json } from '../../../core/contracts/codec.js';
import { type Queue, queue, topic } from '../../../core/contracts/contract.js';
import { SlowDown } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';
import type { BusOptions } from '../../../core/options/bus-options.js';
import { limit } from '../../../core/options/named-limit.js';
import { fixed } from '../../../core/options/retry.js';

const [Embed, Summarize] = [queue('embed', json<number>()), queue('summarize', json<number>())];
const Model = limit('model', { perMs: 60_000, cost: 60_000 });
const cost = (tokens: number): number => tokens;
const rate = { limit: Model, cost };
const tenantOf = ({ tenant }: Message): string => tenant ?? '';
const sum = (values: readonly number[]): number => values.reduce((total, each) => total + each, 0);

let world: BusWorld;
let startMs: number;
let server: { latencyMs: number; isDown: boolean; requests: number };
let warnings: string[];
let runs: { readonly atMs: number; readonly costs: number[]; readonly tenants: string[] }[];

beforeEach(() => {
  [world, server, runs, warnings] = [new BusWorld(), { latencyMs: 0, isDown: false, requests: 0 }, [], []];
  startMs = world.clock.monotonicMs();
});
afterEach(() => Promise.all([world.close(), world.pass(15_000)]));

/** A bus whose requests to the limit take time, and fail while the server is down. */
function processOf(service = 'shop', options: Partial<BusOptions> = {}): Bus {
  const { clock, store } = world;
  const engine = new MemoryEngine({ store, clock });
  const rates = engine.capabilities.rates!;
  const spend = rates.spend!;
  const slowSpend: typeof spend = async (request) => {
    server.requests += 1;
    if (server.latencyMs > 0) await sleep(clock, server.latencyMs / 2);
    if (server.isDown) throw new Error('unreachable');
    const permit = await spend(request);
    if (server.latencyMs > 0) await sleep(clock, server.latencyMs / 2);
    return permit;
  };
  Object.assign(rates, { spend: slowSpend });
  const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
  return world.bus(service, { engine, logger, ...options });
}

function recordBatch(costs: number[], messages: Message[]): void {
  runs.push({ atMs: world.clock.monotonicMs() - startMs, costs, tenants: [...new Set(messages.map(tenantOf))] });
}
const record = (tokens: number, message: Message): void => recordBatch([tokens], [message]);
const times = (): number[] => runs.map(({ atMs }) => atMs);
const spent = (): number => sum(runs.flatMap(({ costs }) => costs));

async function send(bus: Bus, jobs: Queue<number>, count: number, tokens: number, tenants = 0): Promise<void> {
  const optionsOf = (at: number) => (tenants === 0 ? {} : { tenant: `t${at % tenants}` });
  await Promise.all(Array.from({ length: count }, (_, at) => bus.enqueue(jobs, tokens, optionsOf(at))));
}

async function started(...buses: Bus[]): Promise<void> {
  await Promise.all(buses.map((bus) => bus.start()));
}

/** The runs that a provider with a token bucket of one period would have refused. */
function refusals(capacity = 60_000): number {
  let [tokens, lastMs, refused] = [capacity, 0, 0];
  for (const { atMs, costs } of runs) {
    [tokens, lastMs] = [Math.min(capacity, tokens + ((atMs - lastMs) * capacity) / 60_000), atMs];
    if (sum(costs) > tokens) refused += 1;
    else tokens -= sum(costs);
  }
  return refused;
}

/** Throws `SlowDown` in its first run. */
function refusedOnce(holdMs: number): typeof record {
  let isFirst = true;
  return (tokens, message) => {
    if (!isFirst) return record(tokens, message);
    isFirst = false;
    throw new SlowDown(holdMs);
  };
}

describe('a named limit', () => {
  it.each([
    [500, 10_000, 1],
    [500, 30_000, 1],
    [500, 5_000, 3],
  ])(
    'is shared by cost between jobs of %d and %d tokens in %d processes, despite latency',
    async (cheap, expensive, length) => {
      server.latencyMs = 6;
      const buses = Array.from({ length }, () => processOf());
      for (const bus of buses) for (const jobs of [Embed, Summarize]) bus.work(jobs, record, { rate });
      await started(...buses);
      await Promise.all([send(buses[0]!, Embed, 400, cheap), send(buses[0]!, Summarize, 100, expensive)]);
      await world.pass(300_000);
      const cheapShare = (runs.filter(({ costs }) => costs[0] === cheap).length * cheap) / spent();
      expect(cheapShare).toBeGreaterThan(0.3);
      expect(cheapShare).toBeLessThan(0.7);
      expect(spent()).toBeGreaterThan(295_000);
      expect({ refusals: refusals(), warnings }).toEqual({ refusals: 0, warnings: [] });
    },
  );

  it('soon shares with a busy queue when another one starts, however long its period is', async () => {
    const [bus, daily] = [processOf(), { limit: limit('daily', { perMs: 86_400_000, cost: 86_400_000 }), cost }];
    for (const jobs of [Embed, Summarize]) bus.work(jobs, record, { rate: daily });
    await started(bus);
    await send(bus, Embed, 150, 1_000);
    await world.pass(100_000);
    await send(bus, Summarize, 50, 999);
    runs = [];
    await world.pass(20_000);
    expect(runs.filter(({ costs }) => costs[0] === 1_000).length).toBeGreaterThanOrEqual(7);
  });

  it('starts jobs that cost almost the whole limit without a refusal', async () => {
    const bus = processOf();
    bus.work(Embed, record, { rate });
    await started(bus);
    await send(bus, Embed, 20, 55_000);
    await world.pass(560_000);
    expect({ runs: runs.length, refusals: refusals() }).toEqual({ runs: 11, refusals: 0 });
  });

  it('counts runs where that is the tighter bound, and adds up spends below 1 ms', async () => {
    const bus = processOf();
    bus.work(Embed, record, { rate: { limit: limit('fast', { perMs: 100, runs: 400, cost: 1e9 }), cost } });
    await started(bus);
    await send(bus, Embed, 1_000, 1);
    await world.pass(200);
    expect(runs.length).toBeGreaterThan(780);
    expect(runs.length).toBeLessThanOrEqual(841);
  });

  it('keeps the order of a key, and uses neither a slot nor an attempt for waiting', async () => {
    const [bus, seen] = [processOf(), [] as number[][]];
    const worker = bus.work(Embed, (tokens, { attempt }) => void seen.push([tokens, attempt]), { rate });
    await started(bus);
    for (const tokens of [30_000, 10, 20_000, 20]) await bus.enqueue(Embed, tokens, { key: 'a' });
    await world.pass(20_000);
    expect(worker.health()).toMatchObject({ state: 'running', inFlight: 0, stalledMs: 0, limitWaits: 1 });
    await world.pass(40_000);
    expect(seen).toEqual([30_000, 10, 20_000, 20].map((tokens) => [tokens, 1]));
  });

  it.each([
    [60_001, /cost of 60001 is above the 60000 of the limit model/],
    [-1, /got -1/],
    [NaN, /got NaN/],
    [Infinity, /got Infinity/],
    ['5', /got string/],
    [undefined, /got undefined/],
  ])('dead-letters a message with the cost %s, without a run or a spend', async (invalid, text) => {
    const bus = processOf();
    bus.work(Embed, record, {
      rate: { limit: Model, cost: (tokens) => (tokens === 0 ? (invalid as number) : tokens) },
    });
    await started(bus);
    for (const tokens of [0, 7]) await bus.enqueue(Embed, tokens);
    await world.pass(10);
    expect(runs).toMatchObject([{ atMs: 0, costs: [7] }]);
    expect(await Array.fromAsync(bus.deadLetters('embed.workers').list())).toMatchObject([
      { attempts: 0, error: { text: expect.stringMatching(text) } },
    ]);
  });

  it('treats a cost that throws as a failed attempt', async () => {
    const bus = processOf();
    const throwing = (tokens: number): number => tokens || JSON.parse('');
    const retry = { attempts: 2, backoff: fixed(10) };
    const worker = bus.work(Embed, record, { rate: { limit: Model, cost: throwing }, retry });
    await started(bus);
    for (const tokens of [0, 7]) await bus.enqueue(Embed, tokens);
    await world.pass(100);
    expect(worker.health()).toMatchObject({ handled: 1, retried: 1, deadLettered: 1 });
  });

  it('spends nothing on waiting jobs that were cancelled', async () => {
    const [bus, Tracked] = [processOf(), queue('tracked', json<number>(), { tracked: true })];
    bus.work(Tracked, record, { rate });
    await started(bus);
    for (const tokens of [10_000, 50_000, 40_000, 5]) await bus.enqueue(Tracked, tokens, { id: `${tokens}` });
    await world.pass(1_000);
    await Promise.all(['50000', '40000'].map((id) => bus.job(Tracked, id).cancel()));
    await world.pass(11_000);
    expect(runs.flatMap(({ costs }) => costs)).toEqual([10_000, 5]);
  });

  it('lets each process spend by its own numbers during a deploy', async () => {
    const [before, after] = [processOf(), processOf('search')];
    before.work(Embed, record, { rate });
    after.work(Summarize, record, { rate: { limit: limit('model', { perMs: 1_000, cost: 2_000 }), cost } });
    await started(before, after);
    await before.enqueue(Embed, 30_000);
    await world.pass(1);
    await send(after, Summarize, 2, 2_000);
    await world.pass(40_000);
    expect(times().map((atMs) => Math.round(atMs / 1_000))).toEqual([0, 30, 31]);
  });

  it('gives each kind its own cost', async () => {
    const [bus, Text] = [processOf(), Embed.jobKind('text', json<string>())];
    bus.work(Embed, record, { rate });
    bus.work(Text, (text, message) => record(text.length, message), {
      rate: { limit: Model, cost: (text) => text.length },
    });
    await started(bus);
    await bus.enqueue(Text, 'x'.repeat(11_000));
    await world.pass(1);
    await bus.enqueue(Embed, 1);
    await world.pass(20_000);
    expect(times().map((atMs) => Math.round(atMs / 1_000))).toEqual([0, 10]);
  });

  it('is separate for each environment', async () => {
    for (const prefix of ['dev.', 'prod.']) {
      const bus = processOf('shop', { channelNames: { prefix } });
      bus.work(Embed, record, { rate });
      await started(bus);
      await bus.enqueue(Embed, 60_000);
    }
    await world.pass(10);
    expect(runs).toHaveLength(2);
  });

  it('cannot be bypassed by a stored rate', async () => {
    const bus = processOf();
    const worker = bus.work(Embed, record, { rate });
    await started(bus);
    await bus.group(Embed).setLimits({ rate: { count: 1_000, perMs: 1 } });
    await world.pass(100);
    await send(bus, Embed, 2, 60_000);
    await world.pass(1_000);
    expect(runs).toHaveLength(1);
    expect(worker.health().notice).toMatch(/rate is ignored, because the handler follows the limit model/);
  });

  it('makes messages wait and health go down while the server is unreachable', async () => {
    const bus = processOf();
    bus.work(Embed, record, { rate });
    bus.work(Summarize, recordBatch, { rate, batch: { size: 10 } });
    await started(bus);
    server.isDown = true;
    await Promise.all([send(bus, Embed, 3, 1), send(bus, Summarize, 3, 1)]);
    await world.pass(5_000);
    expect({ spent: spent(), status: bus.health().status }).toEqual({ spent: 0, status: 'down' });
    server.isDown = false;
    await world.pass(2_000);
    expect({ spent: spent(), status: bus.health().status }).toEqual({ spent: 6, status: 'up' });
  });

  it.each<[string, () => unknown]>([
    ['a name must have', () => limit('a b')],
    ['perMs needs runs or cost', () => limit('model', { perMs: 1_000 })],
    ['perMs must be from 1 to 86400000, got undefined', () => limit('model', { runs: 1 })],
    ['runs must be a finite number of at least 1, got 0', () => limit('model', { perMs: 1, runs: 0 })],
    ['cost must be a finite number above 0, got NaN', () => limit('model', { perMs: 1, cost: NaN })],
    ['has no option "count"', () => limit('model', { count: 1 } as never)],
    ['has a cost, so set rate.cost', () => processOf().work(Embed, record, { rate: { limit: Model } })],
    ['must be the result of limit()', () => processOf().work(Embed, record, { rate: { limit: undefined as never } })],
    ['rate.cost must be a function', () => processOf().work(Embed, record, { rate: { ...rate, cost: 5 as never } })],
    ['rate.count cannot be combined', () => processOf().work(Embed, record, { rate: { ...rate, count: 1 as never } })],
    [
      'batch.by must be a function',
      () => processOf().work(Embed, recordBatch, { batch: { size: 1, by: 'a' as never } }),
    ],
  ])('is rejected with "%s"', (text, define) => {
    expect(define).toThrow(text);
  });
});

describe('the batches under a named limit', () => {
  const Requests = limit('requests', { perMs: 60_000, runs: 60 });

  it('are full, count as one run each, and need few requests', async () => {
    const bus = processOf();
    bus.work(Embed, recordBatch, { rate: { limit: Requests }, batch: { size: 50 } });
    await started(bus);
    await send(bus, Embed, 1_100, 1);
    await world.pass(19_900);
    expect(runs.length).toBe(21);
    expect(spent()).toBeGreaterThanOrEqual(1_000);
    expect(server.requests).toBeLessThan(4 * runs.length);
  });

  it('close before the limit, and three processes do not start them on the same capacity', async () => {
    server.latencyMs = 4;
    const buses = [processOf(), processOf(), processOf()];
    await started(...buses);
    await send(buses[0]!, Embed, 900, 700);
    for (const bus of buses) bus.work(Embed, recordBatch, { rate, batch: { size: 100 }, concurrency: 2 });
    await world.pass(420_000);
    expect(Math.max(...runs.map(({ costs }) => sum(costs)))).toBe(58_800);
    expect(refusals()).toBe(0);
    expect(spent()).toBeGreaterThan(400_000);
  });

  it('are charged for the messages that join after the permit', async () => {
    const bus = processOf();
    bus.work(Embed, recordBatch, { rate, batch: { size: 3, waitMs: 1_000 } });
    await started(bus);
    for (const tokens of [10, 20_000, 10_000, 1]) {
      await bus.enqueue(Embed, tokens);
      await world.pass(100);
    }
    await world.pass(40_000);
    expect(runs.map(({ costs }) => costs)).toEqual([[10, 20_000, 10_000], [1]]);
    expect(runs[1]!.atMs).toBeGreaterThan(29_000);
  });

  it.each([
    ['rate.by', { rate: { limit: limit('requests', { perMs: 60_000, runs: 12 }), by: tenantOf }, batch: { size: 20 } }],
    ['batch.by', { rate: { limit: Requests }, batch: { size: 20, by: tenantOf } }],
  ])('stay full when five tenants are interleaved under %s', async (_, options) => {
    const bus = processOf();
    const slowly = (costs: number[], messages: Message[]) => (recordBatch(costs, messages), sleep(world.clock, 200));
    bus.work(Embed, slowly, options);
    await started(bus);
    await send(bus, Embed, 1_000, 1, 5);
    await world.pass(40_000);
    const later = runs.filter(({ atMs }) => atMs > 15_000);
    expect(runs.filter(({ tenants }) => tenants.length > 1)).toEqual([]);
    expect(new Set(later.flatMap(({ tenants }) => tenants)).size).toBe(5);
    expect(later.length).toBeGreaterThanOrEqual(23);
    expect(sum(later.map(({ costs }) => costs.length)) / later.length).toBeGreaterThan(18);
  });

  it('count each message that must run alone as a run', async () => {
    const bus = processOf();
    const failing = (costs: number[], messages: Message[]): void => {
      recordBatch(costs, messages);
      if (costs.length > 1) throw new Error('invalid');
    };
    const retry = { attempts: 2, backoff: fixed(0) };
    const worker = bus.work(Embed, failing, { rate: { limit: Requests }, batch: { size: 10 }, retry });
    await started(bus);
    await send(bus, Embed, 10, 1);
    await world.pass(13_000);
    expect(worker.health().handled).toBe(10);
    expect(runs.at(-1)!.atMs).toBeGreaterThanOrEqual((runs.length - 2) * 1_000);
  });

  it('do not start if another process began a hold while they filled', async () => {
    const [shop, search] = [processOf(), processOf('search')];
    const worker = shop.work(Embed, recordBatch, { rate, batch: { size: 10, waitMs: 5_000 } });
    search.work(Summarize, refusedOnce(30_000), { rate });
    await started(shop, search);
    await send(shop, Embed, 2, 1);
    await world.pass(1_000);
    await shop.enqueue(Summarize, 1);
    await world.pass(29_900);
    expect(runs).toEqual([]);
    await world.pass(7_000);
    expect(worker.health()).toMatchObject({ handled: 2, retried: 0 });
  });
});

describe('SlowDown', () => {
  it('holds every handler of the limit, is named in health, and starts then resume paced', async () => {
    const [shop, search, Indexed] = [processOf(), processOf('search'), topic('indexed', json<number>())];
    const worker = shop.work(Embed, refusedOnce(120_000), { rate, retry: { attempts: 1 } });
    const subscriber = search.subscribe(Indexed, record, { rate });
    await started(shop, search);
    await shop.enqueue(Embed, 2_000);
    await world.pass(1);
    for (let event = 0; event < 3; event++) await shop.publish(Indexed, 2_000);
    await world.pass(100_000);
    const notice = expect.stringMatching(/^SlowDown holds the limit model until \d{4}-/);
    expect(worker.health()).toMatchObject({ state: 'running', notice, holds: 1, limitName: 'model' });
    expect(subscriber.health()).toMatchObject({ state: 'running', notice, holds: 0, limitWaits: 3, stalledMs: 0 });
    expect([shop.health().status, search.health().status]).toEqual(['up', 'up']);
    await world.pass(30_000);
    expect(times().map((atMs) => Math.round(atMs / 1_000))).toEqual([120, 122, 124, 126]);
    expect({ notice: subscriber.health().notice, warnings }).toEqual({ notice: undefined, warnings: [] });
  });

  it.each([
    ['with a limit', { rate: { limit: limit('holds') } }],
    ['without one', {}],
  ])('never shortens a hold, and holds for a day at most, %s', async (_, options) => {
    const bus = processOf();
    const run = async (holdMs: number, message: Message): Promise<void> => {
      if (holdMs === 0) return record(0, message);
      await sleep(world.clock, holdMs === 1_000 ? 20 : 10);
      if (message.attempt === 1) throw new SlowDown(holdMs);
    };
    const worker = bus.work(Embed, run, options);
    await started(bus);
    await Promise.all([bus.enqueue(Embed, 10 * 86_400_000), bus.enqueue(Embed, 1_000)]);
    await world.pass(100);
    await bus.enqueue(Embed, 0);
    await world.pass(10_000);
    const { heldUntilMs, holds } = worker.health();
    expect({ runs, holds, status: bus.health().status }).toEqual({ runs: [], holds: 1, status: 'up' });
    expect(Math.round((heldUntilMs! - world.clock.nowMs()) / 3_600_000)).toBe(24);
  });

  it('reaches the other processes after a failover', async () => {
    const [shop, search] = [processOf(), processOf('search')];
    const refused = refusedOnce(60_000);
    shop.work(Embed, (tokens, message) => ((server.isDown = message.attempt === 1), refused(tokens, message)), {
      rate,
    });
    search.work(Summarize, record, { rate });
    await started(shop, search);
    await shop.enqueue(Embed, 1);
    await world.pass(5_500);
    server.isDown = false;
    await world.pass(1_000);
    await shop.enqueue(Summarize, 1);
    await world.pass(60_000);
    expect(times().map((atMs) => Math.round(atMs / 1_000))).toEqual([60, 60]);
  });

  it('lets a free name run beside 1,000 held ones, and shows none of the names', async () => {
    const bus = processOf();
    const run = (tokens: number, message: Message): void => {
      if (message.tenant !== 'free') throw new SlowDown(3_600_000);
      record(tokens, message);
    };
    const worker = bus.work(Embed, run, { rate: { ...rate, by: tenantOf } });
    await started(bus);
    await send(bus, Embed, 1_000, 1, 1_000);
    await world.pass(100);
    await send(bus, Embed, 1_200, 1, 1_000);
    await world.pass(1_000);
    await bus.enqueue(Embed, 1, { tenant: 'free' });
    await world.pass(100);
    expect(runs).toHaveLength(1);
    expect(worker.health()).toMatchObject({ holds: 1_000, retried: 1_000, stalledMs: 0 });
    expect(worker.health().notice).toMatch(/^SlowDown holds the limit model for 1000 of its names, at most until \S+$/);
  });

  it('without a limit pauses only this process, and stops its filling batches', async () => {
    const [first, second] = [processOf(), processOf()];
    const refusing = async (costs: number[], messages: Message[]): Promise<void> => {
      if (costs[0] !== 0) return recordBatch(costs, messages);
      await sleep(world.clock, 100);
      throw new SlowDown(30_000);
    };
    const worker = first.work(Embed, refusing, { batch: { size: 2, waitMs: 1_000 }, concurrency: 2 });
    await started(first, second);
    for (const tokens of [0, 0, 1]) await first.enqueue(Embed, tokens);
    await world.pass(5_000);
    expect(runs).toEqual([]);
    expect(worker.health()).toMatchObject({ state: 'paused', notice: expect.stringContaining('holds this handler') });
    second.work(Embed, record);
    await world.pass(1_000);
    expect(runs).toMatchObject([{ costs: [1] }]);
  });
});
