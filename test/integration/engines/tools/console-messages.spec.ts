import { embedded } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { describeConsoleMessages } from '../../console/messages.js';

for (const jobStore of [true, false]) {
  describeConsoleMessages(`the embedded engine with jobStore: ${jobStore}`, async () => ({
    engine: embedded({ memory: true, client: { jobStore } }),
  }));

  describeUnless(whyLeftOut('redis-server'), 'Redis', () =>
    describeConsoleMessages(`Redis with jobStore: ${jobStore}`, async () => {
      const server = await startRedis();
      return { engine: redis({ url: server.url, jobStore }), close: () => server.close() };
    }),
  );
}
