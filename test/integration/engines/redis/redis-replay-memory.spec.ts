import { expect, it } from '@jest/globals';
import { queue, text, topic } from '@trunkline/bus';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { RedisFixture } from '../redis-fixture.js';

const Orders = topic('orders', text(), { partitions: 4 });
const Mails = queue('mails', text(), { tracked: true, keepFinishedCount: 100 });
const MAX_REPLAY_MESSAGES = 2_000;
const BATCH = 100;
const WAIT_MS = 60_000;

describeUnless(whyLeftOut('redis-server'), "the manual's formula for the memory of handled messages", () => {
  const fixture = new RedisFixture();

  it.each([
    ['orders', 200, 4],
    ['orders', 2_000, 4],
    ['mails', 200, 1],
    ['mails', 10_000, 1],
  ])(
    'holds for %s of %i bytes',
    async (channel, bytes, partitions) => {
      const server = await fixture.server('--lazyfree-lazy-user-del', 'no');
      const bus = fixture.bus({ url: server.url, maxReplayMessages: MAX_REPLAY_MESSAGES });
      let unhandled = 2 * partitions * MAX_REPLAY_MESSAGES;
      bus.subscribe(Orders, () => void unhandled--);
      bus.work(Mails, () => void unhandled--);
      await bus.start();
      const payload = 'x'.repeat(bytes);
      const send = () => (channel === 'orders' ? bus.publish(Orders, payload) : bus.enqueue(Mails, payload));
      for (let left = unhandled; left > 0; left -= BATCH) await Promise.all(Array.from({ length: BATCH }, send));
      await until('every message is handled', () => unhandled === 0, WAIT_MS);
      await bus.close();

      const streams = Array.from({ length: partitions }, (_, index) => `tl:{${channel}/${index}}:log`);
      // MEMORY USAGE overestimates a stream on Redis 7.0.
      const usedMemory = () => Number(/used_memory:(\d+)/.exec(server.cli('info', 'memory'))![1]);
      const before = usedMemory();
      server.cli('del', ...streams);
      const used = before - usedMemory();
      const predicted = partitions * MAX_REPLAY_MESSAGES * (1.25 * bytes + 150);
      expect(used / predicted).toBeGreaterThan(0.7);
      expect(used / predicted).toBeLessThan(1.1);
    },
    2 * WAIT_MS,
  );
});
