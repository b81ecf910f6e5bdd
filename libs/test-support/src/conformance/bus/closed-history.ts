import { describe, expect, it } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import type { Kit } from '../kit.js';

/** The engine under test must provide `Subscription.isUnfinished`. */
export function describeClosedHistory(kit: Kit): void {
  describe('history', () => {
    it('fails instead of ending early if its bus closes', async () => {
      const placed = topic(kit.name('placed'), json<number>(), { partitions: 1 });
      const bus = kit.bus('shop');
      await bus.start();
      await Promise.all(Array.from({ length: 500 }, (_, order) => bus.publish(placed, order)));
      const history = bus.history(placed);
      await history.next();
      await bus.close();
      const readRest = async (): Promise<void> => {
        while ((await history.next()).done !== true);
      };
      await expect(readRest()).rejects.toMatchObject({ code: 'CLOSED' });
    });
  });
}
