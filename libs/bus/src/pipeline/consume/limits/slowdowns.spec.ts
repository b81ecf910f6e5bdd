import { describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { TelemetryRecorder } from '@trunkline/test-support';
import {
  Embed,
  Summarize,
  rate,
  world,
  server,
  warnings,
  runs,
  processOf,
  recordBatch,
  record,
  times,
  started,
  refusedOnce,
  useLimitWorld,
} from '../../../../test/limit-world.js';
import { json } from '../../../core/contracts/codec.js';
import { topic } from '../../../core/contracts/contract.js';
import { SlowDown } from '../../../core/errors/error.js';
import type { Message } from '../../../core/messages/message.js';
import { limit } from '../../../core/options/named-limit.js';
import { parseAnnouncement } from '../../../operations/announcements/parse-announcement.js';

useLimitWorld();

describe('SlowDown', () => {
  it('dead-letters nothing in an outage of over 1,000 deliveries', async () => {
    const bus = processOf();
    const handler = (tokens: number, message: Message) => {
      if (message.attempt <= 1_001) throw new SlowDown(1);
      record(tokens, message);
    };
    bus.work(Embed, handler);
    await started(bus);
    await bus.enqueue(Embed, 7);
    await world.pass(2_000);
    expect(runs).toMatchObject([{ costs: [7] }]);
  });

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

  it('without a limit holds only this process, and stops its filling batches', async () => {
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
    expect(worker.health()).toMatchObject({ state: 'running', notice: expect.stringContaining('holds this handler') });
    worker.pause();
    expect(worker.health().state).toBe('paused');
    worker.resume();
    expect(worker.health()).toMatchObject({ state: 'running', isHeld: true, heldUntilMs: expect.any(Number) });
    second.work(Embed, record);
    await world.pass(1_000);
    expect(runs).toMatchObject([{ costs: [1] }]);
  });

  it('is announced with its limit, for the console', async () => {
    const engine = new TelemetryRecorder({ store: world.store, clock: world.clock });
    const bus = world.bus('shop', { engine, announcements: true });
    bus.work(Embed, refusedOnce(60_000), { rate });
    await started(bus);
    await bus.enqueue(Embed, 1);
    const heldUntilMs = Math.round(world.clock.nowMs() / 1_000) * 1_000 + 60_000;
    await world.pass(1_000);
    expect(parseAnnouncement(engine.written.at(-1)!.value!).handlers).toMatchObject([
      { limitName: 'model', heldUntilMs },
    ]);
  });
});
