import { afterAll, describe, expect, it } from '@jest/globals';
import { combined, json, queue, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import type { ConsoleStatus } from '../../../../libs/console/src/core/api-types.js';
import { deadLetterTests } from '../../../../libs/console/test/dead-letter-tests.js';
import { OperationsFixture } from '../../../../libs/console/test/operations-fixture.js';
import { queueTests } from '../../../../libs/console/test/queue-tests.js';
import { repairTests } from '../../../../libs/console/test/repair-tests.js';
import { pausedResetTests } from '../../../../libs/console/test/reset-tests.js';
import { describeConsoleMessages } from '../../console/messages.js';

const engineOn = ({ url }: RedisServer) =>
  combined({ topics: embedded({ memory: true, client: { commitMs: 20 } }), rest: redis({ url, durability: 'none' }) });

describeUnless(whyLeftOut('redis-server'), 'the console on a combined engine', () => {
  describeConsoleMessages('both servers', async () => {
    const server = await startRedis('--appendonly', 'no');
    return { engine: engineOn(server), close: () => server.close() };
  });

  describe('operations', () => {
    let server: RedisServer;
    const fixture = new OperationsFixture(async () => engineOn((server = await startRedis())));
    afterAll(() => server.close());
    queueTests(fixture);
    deadLetterTests(fixture);
    pausedResetTests(fixture);
    repairTests(fixture, true);

    it('lists the channels of both servers', async () => {
      await fixture.app.publish(topic('both.events', json<number>()), 1);
      await fixture.app.enqueue(queue('both.jobs', json<number>()), 1);
      await fixture.stats('both.jobs', ({ unfinished }) => unfinished === 1);
      expect(await fixture.api.get('/cluster/topics?q=both.')).toMatchObject({
        items: [
          { name: 'both.events', messages: 1, replicationFactor: 1 },
          { name: 'both.jobs', messages: 1 },
        ],
      });
    });

    it('names the server that is unreachable', async () => {
      const outage = async () => (await fixture.api.get<ConsoleStatus>('/status')).outage?.engine;
      await server.kill();
      const name = await until('the outage is noticed', outage).finally(() => server.start());
      expect(name).toBe('redis');
      await until('the outage has ended', async () => (await outage()) === undefined);
    });
  });
});
