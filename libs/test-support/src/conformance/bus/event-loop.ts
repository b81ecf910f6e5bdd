import { describe, expect, it } from '@jest/globals';
import { type RegisteredHandler, type SubscribeOptions, json, queue, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';

const COUNT = 600;
const KEYS = 60;
/** Each message takes a millisecond, so this count bounds the time without depending on the machine's speed. */
const IN_ONE_TICK_MAX = 200;
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

/** Handles messages without awaiting I/O, and records the most that ran between two ticks of the event loop. */
class BusyHandler {
  readonly seen: number[] = [];
  mostInOneTick = 0;
  #inThisTick = 0;

  readonly handle = (number: number): void => {
    if (this.#inThisTick++ === 0) setImmediate(() => (this.#inThisTick = 0));
    this.mostInOneTick = Math.max(this.mostInOneTick, this.#inThisTick);
    for (const endMs = performance.now() + 1; performance.now() < endMs;);
    this.seen.push(number);
  };

  /** Lets the paused handlers work off a backlog that `send` creates. */
  async catchUp(handlers: readonly RegisteredHandler[], send: (number: number) => Promise<unknown>): Promise<void> {
    for (const handler of handlers) handler.pause();
    await Promise.all(range(COUNT / handlers.length).map(send));
    for (const handler of handlers) handler.resume();
    await until('the backlog is handled', () => this.seen.length >= COUNT, WAIT_MS);
  }
}

const byKey = (numbers: readonly number[]): number[] => numbers.toSorted((one, other) => (one % KEYS) - (other % KEYS));
const keyed = (number: number): { key: string } => ({ key: `key-${number % KEYS}` });

export function describeEventLoop(kit: Kit): void {
  describe('a backlog whose handlers await no I/O', () => {
    it.each<[string, number, SubscribeOptions]>([
      ['a subscriber', 1, {}],
      ['a subscriber with one slot', 1, { order: 'partition', concurrency: 1 }],
      ['an unordered subscriber with many slots', 1, { order: 'none', concurrency: 1_000 }],
      ['a broadcast subscriber', 1, { broadcast: true }],
      ['ten subscribers', 10, {}],
    ])('yields to the event loop in %s', async (_, subscribers, options) => {
      const changes = topic(kit.name('changes'), json<number>(), { partitions: 1 });
      const [bus, busy] = [kit.bus('shop'), new BusyHandler()];
      const handlers = range(subscribers).map((index) =>
        bus.subscribe(changes, busy.handle, { ...options, group: kit.name(`view${index}`) }),
      );
      await bus.start();
      await busy.catchUp(handlers, (number) => bus.publish(changes, number, keyed(number)));
      expect(busy.mostInOneTick).toBeLessThanOrEqual(IN_ONE_TICK_MAX);
      if (subscribers === 1) expect(byKey(busy.seen)).toEqual(byKey(range(COUNT)));
    });

    it('yields to the event loop if its handler awaits before it computes, as behind a guard', async () => {
      const changes = topic(kit.name('changes'), json<number>(), { partitions: 1 });
      const [bus, busy] = [kit.bus('shop'), new BusyHandler()];
      const guarded = (number: number): Promise<void> => Promise.resolve(number).then(busy.handle);
      const handler = bus.subscribe(changes, guarded, { order: 'none' });
      await bus.start();
      await busy.catchUp([handler], (number) => bus.publish(changes, number));
      expect(busy.mostInOneTick).toBeLessThanOrEqual(IN_ONE_TICK_MAX);
    });

    it('yields to the event loop between batches', async () => {
      const changes = topic(kit.name('changes'), json<number>(), { partitions: 1 });
      const [bus, busy] = [kit.bus('shop'), new BusyHandler()];
      const handler = bus.subscribe(changes, (numbers) => numbers.forEach(busy.handle), {
        batch: { size: 10, waitMs: 50 },
      });
      await bus.start();
      await busy.catchUp([handler], (number) => bus.publish(changes, number, keyed(number)));
      expect(busy.mostInOneTick).toBeLessThanOrEqual(IN_ONE_TICK_MAX);
      expect(byKey(busy.seen)).toEqual(byKey(range(COUNT)));
    });

    it('yields to the event loop in a queue on partitions', async () => {
      const jobs = queue(kit.name('jobs'), json<number>(), { partitions: 1, sharing: 'partitions' });
      const [bus, busy] = [kit.bus('shop'), new BusyHandler()];
      const handler = bus.work(jobs, busy.handle);
      await bus.start();
      await busy.catchUp([handler], (number) => bus.enqueue(jobs, number, keyed(number)));
      expect(busy.mostInOneTick).toBeLessThanOrEqual(IN_ONE_TICK_MAX);
      expect(byKey(busy.seen)).toEqual(byKey(range(COUNT)));
    });
  });
}
