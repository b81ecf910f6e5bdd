import { expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { CHANNEL, NOW, claim, drain, fixture, job, keyOf, leaseOf, openQueue } from './redis-job-store-fixture.js';

const HOUR_MS = 3_600_000;
const WAIT_MS = 60_000;

describeUnless(whyLeftOut('redis-server'), 'limits on Redis', () => {
  it(
    "resume a tenant's rate and the postponed jobs after the clock has stepped back",
    async () => {
      let timeMs = 1_800_000_000_000;
      const { engine, queue: stored, join } = await openQueue(await fixture.server(), { jobTimeMs: () => timeMs });
      const worker = await join();
      await engine.publish(Array.from({ length: 1_200 }, () => job('postponed')));
      for (let jobs; (jobs = await claim(worker, 1_000, NOW)).length > 0;) {
        await worker.settle(
          jobs.map((each) => ({ kind: 'release', hasStarted: false, delayMs: 5_000, ...leaseOf(each) })),
        );
      }
      await stored.tenants.setDefaults({ rate: { count: 1, perMs: 1_000 } });
      await engine.publish(['first', 'second', 'third'].map((value) => job(value, { tenant: 'a' })));
      await engine.publish([job('delayed', { dueAt: timeMs + 1_000 })]);
      expect(await drain(worker)).toEqual(['first']);
      timeMs -= HOUR_MS;
      expect(await drain(worker)).toEqual(Array(1_200).fill('postponed'));
      timeMs += 1_000;
      expect(await drain(worker)).toEqual(['second']);
    },
    WAIT_MS,
  );

  it(
    'resume a global rate whose permits lie in the future',
    async () => {
      const server = await fixture.server();
      const { rates } = (await fixture.engine({ url: server.url })).capabilities;
      await rates!.acquire({ group: 'g', name: '', count: 1, perMs: HOUR_MS });
      server.cli('lset', server.cli('keys', 'tl:{g}:rate:*').trim(), '0', String(Date.now() + 24 * HOUR_MS));
      const acquire = () => rates!.acquire({ group: 'g', name: '', count: 1, perMs: HOUR_MS });
      expect(await acquire()).toEqual({ isAcquired: false, nextMs: HOUR_MS });
      await until('the wait gets shorter', async () => (await acquire()).nextMs < HOUR_MS, WAIT_MS);
    },
    WAIT_MS,
  );

  it(
    "get a running worker's tenant limits back after a loss of data",
    async () => {
      const server = await fixture.server();
      const Mail = queue(CHANNEL, json<number>());
      const bus = new Bus({
        service: 'shop',
        engine: redis({ url: server.url, durability: 'none' }),
        clock: nodeClock,
        random: nodeRandom,
      });
      fixture.defer(() => bus.close());
      const seen: unknown[] = [];
      bus.work(Mail, (_, { tenant }) => void seen.push(tenant), {
        concurrency: 1,
        tenantRate: { count: 1, perMs: HOUR_MS },
      });
      await bus.start();
      server.cli('flushall');
      await until('the limits are stored', () => server.cli('get', keyOf('jobs:state')).includes('defaults'), WAIT_MS);
      for (const tenant of ['a', 'a', 'b']) await bus.enqueue(Mail, 0, { tenant });
      await until('two jobs have run', () => seen.length >= 2, WAIT_MS);
      expect(seen).toEqual(['a', 'b']);
      expect((await bus.tenant(Mail, 'a').status())?.counts.waiting).toBe(1);
    },
    2 * WAIT_MS,
  );
});
