import { describe, expect, it } from '@jest/globals';
import {
  Embed,
  Summarize,
  rate,
  world,
  runs,
  processOf,
  recordBatch,
  send,
  record,
  started,
  refusedOnce,
  useLimitWorld,
} from '../../../../test/limit-world.js';
import type { Message } from '../../../core/messages/message.js';
import { limit } from '../../../core/options/named-limit.js';
import { fixed } from '../../../core/options/retry.js';

useLimitWorld();

describe('the batches under a named limit', () => {
  const Requests = limit('requests', { perMs: 60_000, runs: 60 });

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

  it('make other processes wait for a message that joined while they filled', async () => {
    const [shop, search] = [processOf(), processOf('search')];
    shop.work(Embed, recordBatch, { rate, batch: { size: 10, waitMs: 1_000 } });
    search.work(Summarize, record, { rate });
    await started(shop, search);
    await shop.enqueue(Embed, 1);
    await world.pass(500);
    await shop.enqueue(Embed, 20_000);
    await world.pass(1_000);
    await shop.enqueue(Summarize, 2);
    await world.pass(30_000);
    expect(runs.map(({ costs }) => costs)).toEqual([[1, 20_000], [2]]);
    expect(runs[1]!.atMs - runs[0]!.atMs).toBeGreaterThan(20_000);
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
