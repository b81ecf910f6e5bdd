import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { describeUnless, freePort, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { startTrunkline } from '../../../conformance/engines/trunkline-process.js';
import { type Environment, Fleet } from '../../queue-limits/fleet.js';
import { brokenPromises } from '../../queue-limits/promises.js';
import { seedsToRun } from '../redis/job-store/redis-job-model-setup.js';

const WAIT_MS = 120_000;

interface Server {
  kill(): Promise<unknown>;
  start(): Promise<unknown>;
  close(): Promise<unknown>;
}

function testLimits<S extends Server>(start: () => Promise<S>, engineOf: (server: S) => BusEngine): void {
  let server: S;
  beforeAll(async () => void (server = await start()), WAIT_MS);
  afterAll(() => server.close());
  const environment: Environment = {
    clock: nodeClock,
    periodMs: 150,
    backlog: 30,
    engine: () => engineOf(server),
    pass: (ms) => sleep(nodeClock, ms),
  };

  it(
    'keep their promises in random combinations',
    async () => {
      const run = async (seed: number) => ({ seed, broken: await brokenPromises(environment, seed) });
      const results = await Promise.all(seedsToRun(8).map(run));
      expect(results.filter(({ broken }) => broken.length > 0)).toEqual([]);
    },
    3 * WAIT_MS,
  );

  it(
    "keep a tenant's wait for its rate when the server is killed",
    async () => {
      const options = { concurrency: 1, tenantRate: { count: 1, perMs: 3_600_000 } };
      const fleet = new Fleet(
        environment,
        { tracked: true, hasKeys: false, workers: 1, options, actions: [] },
        'hourly',
      );
      try {
        await fleet.operator.start();
        await fleet.addWorker();
        await fleet.send(2, 'a');
        const counts = async () => (await fleet.operator.tenant(fleet.queue, 'a').status())?.counts;
        await until('a job is done', async () => fleet.runs.length > 0 && (await counts())?.running === 0, WAIT_MS);
        await server.kill();
        await server.start();
        await fleet.send(1, 'b');
        await until('another job starts', () => fleet.runs.length > 1, WAIT_MS);
        expect(fleet.runs.map(({ tenant }) => tenant)).toEqual(['a', 'b']);
      } finally {
        await fleet.close();
      }
    },
    3 * WAIT_MS,
  );
}

describe('the limits of a queue on the broker', () => {
  testLimits(
    async () => await startTrunkline(await freePort()),
    ({ bootstrap }) => kafka({ brokers: [bootstrap] }),
  );
});

describeUnless(whyLeftOut('redis-server'), 'the limits of a queue on Redis', () => {
  testLimits(
    () => startRedis(),
    ({ url }) => redis({ url }),
  );
});
