import { describe, expect, it } from '@jest/globals';
import { fixed, json, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';

/** Half of them wait: more than the look-ahead holds, and than a commit can list. */
const COUNT = 9_000;
const keyOf = (event: number): string => (event % 2 === 0 ? 'locked' : `customer-${event % 97}`);
const range = (length: number, from = 0): number[] => Array.from({ length }, (_, index) => from + index);

export function describeBlockedKeys(kit: Kit): void {
  describe('an event that waits for a retry', () => {
    it('blocks only its key, which keeps its order, and a deploy or a move repeats no earlier event', async () => {
      const orders = topic(kit.name('orders'), json<number>(), { partitions: 1 });
      const handled: number[] = [];
      let isLocked = true;
      const start = async () => {
        const bus = kit.bus('billing');
        const handle = (event: number): void => {
          if (event === 0 && isLocked) throw new Error('the account is locked');
          handled.push(event);
        };
        const handler = bus.subscribe(orders, handle, { retry: { attempts: 100, backoff: fixed(500) } });
        await bus.start();
        return { bus, handler };
      };
      const first = await start();
      for (let sent = 0; sent < COUNT; sent += 1_000)
        await Promise.all(range(1_000, sent).map((event) => first.bus.publish(orders, event, { key: keyOf(event) })));
      await atLeast(COUNT / 2, handled);
      expect(first.handler.health()).toMatchObject({
        state: 'running',
        notice: expect.stringContaining('4499 messages wait'),
      });

      await first.bus.drain(WAIT_MS);
      const { bus } = await start();
      await bus.publish(orders, COUNT + 1, { key: 'last' });
      await until('the new instance has caught up', () => handled.includes(COUNT + 1), WAIT_MS);
      const group = bus.group(orders);
      await group.pause();
      await group.moveTo([{ partition: 0, offset: COUNT }]);
      await group.resume();
      await atLeast(COUNT / 2 + 2, handled);
      isLocked = false;
      await until('the key has caught up', () => handled.includes(COUNT - 2), WAIT_MS);

      expect(handled.length).toBe(COUNT + 2);
      expect(handled.slice(COUNT / 2)).toEqual([COUNT + 1, COUNT + 1, ...range(COUNT / 2).map((index) => 2 * index)]);
    });
  });
}
