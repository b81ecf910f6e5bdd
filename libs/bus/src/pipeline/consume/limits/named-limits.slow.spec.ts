import { describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import {
  Embed,
  Summarize,
  cost,
  rate,
  tenantOf,
  sum,
  world,
  server,
  warnings,
  runs,
  processOf,
  recordBatch,
  record,
  spent,
  send,
  started,
  refusals,
  useLimitWorld,
} from '../../../../test/limit-world.js';
import { SlowDown } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';
import { limit } from '../../../core/options/named-limit.js';

useLimitWorld();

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
      await Promise.all([send(buses[0]!, Embed, 700, cheap), send(buses[0]!, Summarize, 100, expensive)]);
      await world.pass(317_000);
      const cheapShare = (runs.filter(({ costs }) => costs[0] === cheap).length * cheap) / spent();
      expect(cheapShare).toBeGreaterThan(0.4);
      expect(cheapShare).toBeLessThan(0.6);
      expect(spent()).toBeGreaterThan(295_000);
      expect({ refusals: refusals(), warnings }).toEqual({ refusals: 0, warnings: [] });
    },
  );

  it('counts runs where that is the tighter bound, and adds up spends below 1 ms', async () => {
    const bus = processOf();
    bus.work(Embed, record, { rate: { limit: limit('fast', { perMs: 100, runs: 400, cost: 1e9 }), cost } });
    await started(bus);
    await send(bus, Embed, 1_000, 1);
    await world.pass(228);
    expect(runs.length).toBeGreaterThan(780);
    expect(runs.length).toBeLessThanOrEqual(841);
  });
});

describe('the batches under a named limit', () => {
  const Requests = limit('requests', { perMs: 60_000, runs: 60 });

  it('are full, count as one run each, and need few requests', async () => {
    const bus = processOf();
    bus.work(Embed, recordBatch, { rate: { limit: Requests }, batch: { size: 50 } });
    await started(bus);
    await send(bus, Embed, 1_100, 1);
    await world.pass(21_000);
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
});

describe('SlowDown', () => {
  it('lets a free name run beside 1,000 held ones, and shows only one of the names', async () => {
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
    expect(worker.health().notice).toMatch(
      /^SlowDown holds the limit model for 1000 of its names, at most until \S+ \(.* model t\d+\)$/,
    );
  });
});
