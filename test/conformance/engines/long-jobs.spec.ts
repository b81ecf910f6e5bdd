import { describe, expect, it } from '@jest/globals';
import { Bus, type Engine, type Message, queue, text } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  apacheKafkaVersion,
  describeUnless,
  freePort,
  startApacheKafka,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/testing';
import { startTrunkline } from './trunkline-process.js';

const REVOKE_MS = 500;
const WAIT_MS = 60_000;
const Jobs = queue('long', text(), { partitions: 2 });
const Wide = queue('wide', text(), { partitions: 4 });
const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 96;

interface Server {
  readonly engine: () => Engine;
  readonly close: () => Promise<void>;
}

/** Workers are added until the partition of a job that does not end moves to another. */
function outlasts(start: () => Promise<Server>): void {
  it('is told so, and its job is done by the other, once', async () => {
    const server = await start();
    const buses: Bus[] = [];
    const begun: { readonly worker: number; readonly message: Message }[] = [];
    const work = async (): Promise<void> => {
      const worker = buses.length;
      const bus = new Bus({ service: 'w', engine: server.engine(), clock: nodeClock, random: nodeRandom });
      buses.push(bus);
      bus.work(Jobs, (_, message) => {
        begun.push({ worker, message });
        if (worker > 0) return undefined;
        return new Promise((_resolve, reject) => {
          message.signal.addEventListener('abort', () => reject(message.signal.reason as Error));
        });
      });
      await bus.start();
    };
    try {
      await work();
      for (const key of ['a', 'b', 'c', 'd']) await buses[0]!.enqueue(Jobs, key, { key });
      await until('the first has begun them all', () => begun.length === 4, WAIT_MS);
      await work();
      await until('the other does what moved', () => begun.length > 4, WAIT_MS);
      const moved = () => begun.slice(4).map(({ message }) => message.id);
      const first = begun.slice(0, 4).map(({ message }) => message);
      await until(
        'the first is told',
        () => first.filter(({ signal }) => signal.aborted).length === moved().length,
        WAIT_MS,
      );
      const told = first.filter(({ signal }) => signal.aborted);
      expect(told.map(({ id }) => id).toSorted()).toEqual(moved().toSorted());
      expect(told[0]?.signal.reason).toMatchObject({ code: 'ABORTED', detail: expect.stringContaining('has moved') });
    } finally {
      await Promise.all(buses.map((bus) => bus.close()));
      await server.close();
    }
  });
}

/** Workers come and go for `heldMs` while two jobs run, in two partitions of four. */
function stays(start: () => Promise<Server>, heldMs: number): void {
  it(
    'its jobs run once, those behind them with their keys wait, and other partitions go on',
    async () => {
      const server = await start();
      const buses: Bus[] = [];
      const begun: { readonly job: string; readonly worker: number; readonly message: Message }[] = [];
      const names = (prefix: string): string[] => begun.map(({ job }) => job).filter((job) => job.startsWith(prefix));
      let finish: () => void = () => {};
      const finished = new Promise<void>((resolve) => (finish = resolve));
      const work = async (): Promise<Bus> => {
        const worker = buses.length;
        const bus = new Bus({ service: 'w', engine: server.engine(), clock: nodeClock, random: nodeRandom });
        buses.push(bus);
        bus.work(Wide, async (job, message) => {
          begun.push({ job, worker, message });
          if (job.startsWith('long')) await finished;
        });
        await bus.start();
        return bus;
      };
      try {
        const first = await work();
        const keys = Array.from({ length: 24 }, (_, index) => `key-${index}`);
        for (const key of keys) await first.enqueue(Wide, `probe ${key}`, { key });
        await until('each key has shown its partition', () => begun.length === keys.length, WAIT_MS);
        const keyOf = [0, 1, 2, 3].map(
          (index) => begun.find(({ message }) => message.partition === index)!.message.key!,
        );
        for (const key of keyOf.slice(0, 2)) {
          await first.enqueue(Wide, `long ${key}`, { key });
          await first.enqueue(Wide, `next ${key}`, { key });
        }
        await until('both have begun', () => names('long').length === 2, WAIT_MS);
        const sinceMs = performance.now();
        await Promise.all([work(), work(), work()]); // At least one of the two partitions is to go.
        const isShared = (): boolean => begun.some(({ job, worker }) => job.startsWith('short') && worker > 0);
        for (let round = 0; performance.now() - sinceMs < (isShared() ? heldMs : WAIT_MS); round++) {
          for (const key of keyOf.slice(2)) await first.enqueue(Wide, `short ${round}`, { key });
          await until('other partitions go on', () => names(`short ${round}`).length === 2, WAIT_MS);
          await (await work()).close();
        }
        expect(isShared()).toBe(true);
        expect([names('long').length, names('next').length]).toEqual([2, 0]);
        finish();
        await until('those behind them are done', () => names('next').length === 2, WAIT_MS);
        expect(names('long')).toHaveLength(2);
        expect(begun.some(({ message }) => message.signal.aborted)).toBe(false);
      } finally {
        finish();
        await Promise.all(buses.map((bus) => bus.close()));
        await server.close();
      }
    },
    heldMs + 2 * WAIT_MS,
  );
}

describe('a worker whose job outlasts the move of its partition', () => {
  describe('on a Trunkline broker', () => {
    outlasts(async () => {
      const broker = await startTrunkline(await freePort());
      return {
        engine: () => kafka({ brokers: [broker.bootstrap], revokeDeadlineMs: REVOKE_MS }),
        close: () => broker.close(),
      };
    });
  });
  describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
    outlasts(async () => {
      const server = await startRedis();
      return { engine: () => redis({ url: server.url, revokeDeadlineMs: REVOKE_MS }), close: () => server.close() };
    });
  });
});

describe('a worker whose job takes long while others come and go', () => {
  /** Longer than a rebalance may take; the first time also longer than an event may hold a partition. */
  const options = { rebalanceTimeoutMs: 4_000, heartbeatMs: 200 }; // Who stalls for longer is put out of the group.
  describe('on a Trunkline broker', () => {
    stays(async () => {
      const broker = await startTrunkline(await freePort());
      return { engine: () => kafka({ brokers: [broker.bootstrap], ...options }), close: () => broker.close() };
    }, 36_000);
  });
  describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'on Apache Kafka', () => {
    stays(async () => {
      const broker = await startApacheKafka({ port: PORT });
      return { engine: () => kafka({ brokers: [broker.bootstrap], ...options }), close: () => broker.close() };
    }, 8_000);
  });
  describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
    stays(async () => {
      const server = await startRedis();
      return { engine: () => redis({ url: server.url }), close: () => server.close() };
    }, 5_000);
  });
});
