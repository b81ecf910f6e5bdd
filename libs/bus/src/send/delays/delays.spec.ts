import { describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld } from '@trunkline/testing';
import { text } from '../../core/codec.js';
import { queue } from '../../core/contract.js';
import { DELAY_CHANNEL } from './delay-log.js';

const Remind = queue('remind', text(), { partitions: 1 });
const MINUTE_MS = 60_000;
const DAY_MS = 1_440 * MINUTE_MS;

describe('a delayed job', () => {
  it('comes when it is due, a moment or a day later, late by less than 100 ms and 1 %', async () => {
    const world = new BusWorld();
    const bus = world.bus();
    const late = new Map<string, number>();
    const beganMs = world.clock.nowMs();
    bus.work(Remind, (wanted) => void late.set(wanted, world.clock.nowMs() - beganMs - Number(wanted)));
    await bus.start();
    const delays = [1, 40, 730, 5_000, 61_000, 10 * MINUTE_MS, DAY_MS];
    await Promise.all(delays.map((delayMs) => bus.enqueue(Remind, String(delayMs), { delayMs })));
    await world.pass(6_000);
    await world.pass(11 * MINUTE_MS);
    await world.pass(DAY_MS);
    expect([...late.keys()]).toEqual(delays.map(String));
    for (const [wanted, lateMs] of late) {
      expect(lateMs).toBeGreaterThanOrEqual(0);
      expect(lateMs).toBeLessThanOrEqual(100 + Number(wanted) / 100);
    }
    await world.close();
  });

  it('holds up no other, however many wait', async () => {
    const world = new BusWorld();
    const bus = world.bus();
    const seen: string[] = [];
    bus.work(Remind, (job) => void seen.push(job));
    await bus.start();
    const later = Array.from({ length: 5_000 }, (_, at) => `later ${at}`);
    await Promise.all(later.map((job) => bus.enqueue(Remind, job, { delayMs: 60 * MINUTE_MS })));
    await bus.enqueue(Remind, 'soon', { delayMs: 1_000 });
    await bus.enqueue(Remind, 'now');
    await world.pass(1_200);
    expect(seen).toEqual(['now', 'soon']);
    await world.pass(61 * MINUTE_MS);
    expect(seen.slice(2).toSorted()).toEqual(later.toSorted());
    await world.close();
  });

  it('outlives its sender: whoever works looks after it', async () => {
    const world = new BusWorld();
    const sender = world.bus('sender');
    await sender.start();
    await sender.enqueue(Remind, 'later', { at: new Date(world.clock.nowMs() + 30_000) });
    await sender.close();
    const seen: string[] = [];
    const worker = world.bus('worker');
    worker.work(Remind, (job) => void seen.push(job));
    await worker.start();
    await world.pass(29_000);
    expect(seen).toEqual([]);
    await world.pass(1_400);
    expect(seen).toEqual(['later']);
    await world.close();
  });

  it('that is due already is sent at once, and one that is due never is refused', async () => {
    const world = new BusWorld();
    const bus = world.bus();
    await bus.start();
    await bus.enqueue(Remind, 'past', { at: new Date(0) });
    expect(world.store.partitionsOf('remind')[0]?.endOffset).toBe(1);
    await expect(bus.enqueue(Remind, 'x', { delayMs: -1 })).rejects.toThrow(
      '[MISUSE] remind: delayMs is -1; give a time',
    );
    await expect(bus.enqueue(Remind, 'x', { delayMs: 1e12 })).rejects.toThrow('366 days');
    await expect(bus.enqueue(Remind, 'x', { at: new Date(NaN) })).rejects.toThrow('at is Invalid Date');
    await expect(bus.enqueue(Remind, 'x', { delayMs: 1, at: new Date() })).rejects.toThrow('not both');
    await world.close();
  });

  it('is sent nowhere but to queues, whatever the delay log says', async () => {
    const world = new BusWorld();
    const bus = world.bus();
    bus.work(Remind, () => {});
    await bus.start();
    await world.pass(1_100);
    const engine = new MemoryEngine({ store: world.store });
    await engine.start();
    await engine.ensure([{ channel: 'shop.inbox', partitions: 1 }]);
    const said = (name: string, value: string): [string, Uint8Array] => [name, new TextEncoder().encode(value)];
    const headers = new Map([said('tl-delay-for', 'shop.inbox'), said('tl-not-before', '1')]);
    await engine.publish([{ channel: DELAY_CHANNEL, partition: 0, value: null, headers }]);
    await world.pass(100);
    expect(world.store.partitionsOf('shop.inbox')[0]?.endOffset).toBe(0);
    await world.close();
  });
});
