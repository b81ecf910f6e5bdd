import { afterAll, describe } from '@jest/globals';
import { embedded } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { type RedisServer, describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { deadLetterTests } from '../../../../libs/console/test/dead-letter-tests.js';
import { OperationsFixture } from '../../../../libs/console/test/operations-fixture.js';
import { queueTests } from '../../../../libs/console/test/queue-tests.js';
import { pausedResetTests, resetTests } from '../../../../libs/console/test/reset-tests.js';
import { repairTests } from '../../../../libs/console/test/repair-tests.js';

describe("the console's operations API on the embedded broker's log-based store", () => {
  const fixture = new OperationsFixture(() => embedded({ memory: true, client: { commitMs: 20, jobStore: false } }));
  queueTests(fixture);
  deadLetterTests(fixture);
  resetTests(fixture);
  pausedResetTests(fixture);
  repairTests(fixture, false);
});

describeUnless(whyLeftOut('redis-server'), "the console's operations API on the log-based store in Redis", () => {
  let server: RedisServer;
  const fixture = new OperationsFixture(async () => {
    server = await startRedis('--appendonly', 'no');
    return redis({ url: server.url, durability: 'none', jobStore: false });
  });
  afterAll(() => server.close());
  queueTests(fixture);
  deadLetterTests(fixture);
  pausedResetTests(fixture);
  repairTests(fixture, false);
});

describe("the console's operations API on the embedded broker's job store", () => {
  const fixture = new OperationsFixture(() => embedded({ memory: true, client: { commitMs: 20 } }));
  queueTests(fixture);
  deadLetterTests(fixture);
  repairTests(fixture, true);
});

describeUnless(whyLeftOut('redis-server'), "the console's operations API on the job store in Redis", () => {
  let server: RedisServer;
  const fixture = new OperationsFixture(async () => {
    server = await startRedis('--appendonly', 'no');
    return redis({ url: server.url, durability: 'none' });
  });
  afterAll(() => server.close());
  queueTests(fixture);
  deadLetterTests(fixture);
  repairTests(fixture, true);
});
