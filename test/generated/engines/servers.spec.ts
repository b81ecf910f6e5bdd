import { afterAll, beforeAll, describe, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { nodeClock } from '@trunkline/platform';
import { describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { checkSeed, seeds } from '../check-seed.js';
import type { Environment } from '../environment.js';

/** The manual allows a second for a pause to reach every process. */
const REAL_TIME = { clock: nodeClock, slackMs: 1_000 };
const TIMEOUT_MS = 300_000;

function keepPromises(open: () => Promise<Environment>): void {
  // They mostly wait for their timers.
  it.concurrent.each(seeds(40))("program %i keeps the manual's promises", (seed) => checkSeed(seed, open), TIMEOUT_MS);
}

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  let server: Awaited<ReturnType<typeof startRedis>>;
  let programs = 0;
  beforeAll(async () => {
    server = await startRedis();
  });
  afterAll(() => server.close());

  keepPromises(async () => {
    const prefix = `program-${++programs}`;
    return {
      ...REAL_TIME,
      connect: () => ({ engine: redis({ url: server.url, prefix }), clock: nodeClock }),
      close: async () => {},
    };
  });
});

describe('on embedded()', () => {
  keepPromises(async () => {
    const broker = await EmbeddedBroker.start({ memory: true });
    return {
      ...REAL_TIME,
      connect: () => ({ engine: broker.engine(), clock: nodeClock }),
      close: () => broker.close(),
    };
  });
});
