import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, queue, text } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 20_000;
const Jobs = queue('renders', text(), { partitions: 4, sharing: 'partitions' });

describeUnless(whyLeftOut('redis-server'), 'a rebalance on Redis', () => {
  let server: RedisServer;
  beforeAll(async () => {
    server = await startRedis();
  }, WAIT_MS);
  afterAll(() => server.close());

  it('moves idle partitions before busy ones', async () => {
    const buses: Bus[] = [];
    const started = new Map<string, number>();
    let finish: () => void = () => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const startWorker = async () => {
      const bus = new Bus({
        service: 'render',
        engine: redis({ url: server.url }),
        clock: nodeClock,
        random: nodeRandom,
      });
      buses.push(bus);
      const handler = bus.work(Jobs, async (job, { key, partition }) => {
        started.set(`${job} ${key}`, partition);
        if (job === 'long') await finished;
      });
      await bus.start();
      return { bus, handler };
    };
    try {
      const first = await startWorker();
      const keys = Array.from({ length: 24 }, (_, index) => `key-${index}`);
      for (const key of keys) await first.bus.enqueue(Jobs, 'probe', { key });
      await until('the partition of every key is known', () => started.size === keys.length, WAIT_MS);
      const busy = first.handler.health().assigned.slice(2); // The partitions that it acquired last.
      for (const name of busy) {
        const key = keys.find((each) => name.endsWith(`/${started.get(`probe ${each}`)}`))!;
        await first.bus.enqueue(Jobs, 'long', { key });
      }
      await until('both long jobs have started', () => started.size === keys.length + 2, WAIT_MS);
      const second = await startWorker();
      await until('the second worker has two partitions', () => second.handler.health().assigned.length === 2, WAIT_MS);
      expect(first.handler.health().assigned.toSorted()).toEqual(busy.toSorted());
    } finally {
      finish();
      await Promise.all(buses.map((bus) => bus.close()));
    }
  }, 60_000);
});
