import { describe, expect, it } from '@jest/globals';
import { RetryLater, json, queue, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';

const SMALL = { limits: { maxLookAheadBytes: 50_000 } };
const TEXT = 'x'.repeat(60_000);
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

export function describeLookAhead(kit: Kit): void {
  describe('a look-ahead budget that is smaller than one message', () => {
    it('stops a failing subscriber, while another one and a worker reach their concurrency', async () => {
      const orders = topic(kit.name('orders'), json<string>(), { partitions: 1 });
      const mails = queue(kit.name('mails'), json<string>());
      const bus = kit.bus('shop', SMALL);
      await bus.start();
      for (const _ of range(60)) await bus.publish(orders, TEXT);
      for (const _ of range(20)) await bus.enqueue(mails, TEXT);
      const postponed: string[] = [];
      const postpone = (text: string): never => {
        postponed.push(text);
        throw new RetryLater(600_000);
      };
      bus.subscribe(orders, postpone, { group: 'failing', from: 'earliest', concurrency: 1 });
      await atLeast(1, postponed);

      const started: string[] = [];
      const handle = async (text: string): Promise<void> => {
        started.push(text);
        await until('both handlers run 8 messages', () => started.length >= 16, WAIT_MS);
      };
      bus.subscribe(orders, handle, { from: 'earliest', concurrency: 8 });
      bus.work(mails, handle, { concurrency: 8 });
      await atLeast(80, started);
      expect(postponed.length).toBeLessThan(30);
    });
  });
}
