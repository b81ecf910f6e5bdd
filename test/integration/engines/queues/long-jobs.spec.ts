import { describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, type Message, queue, text } from '@trunkline/bus';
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
} from '@trunkline/test-support';
import { startTrunkline } from '../../../conformance/engines/trunkline-process.js';

const REVOKE_MS = 500;
const WAIT_MS = 60_000;
const Jobs = queue('long', text(), { partitions: 2, sharing: 'partitions' });
const Wide = queue('wide', text(), { partitions: 4, sharing: 'partitions' });
const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 96;

interface Server {
  readonly engine: () => BusEngine;
  readonly close: () => Promise<void>;
}

/** Adds a worker, so that partitions move while their jobs are still running. */
function testRevokedJob(start: () => Promise<Server>): void {
  it('has its job aborted, and the new owner runs the job once', async () => {
    const server = await start();
    const buses: Bus[] = [];
    const started: { readonly worker: number; readonly message: Message }[] = [];
    const startWorker = async (): Promise<void> => {
      const worker = buses.length;
      const bus = new Bus({ service: 'w', engine: server.engine(), clock: nodeClock, random: nodeRandom });
      buses.push(bus);
      bus.work(Jobs, (_, message) => {
        started.push({ worker, message });
        if (worker > 0) return undefined;
        return new Promise((_resolve, reject) => {
          message.signal.addEventListener('abort', () => reject(message.signal.reason as Error));
        });
      });
      await bus.start();
    };
    try {
      await startWorker();
      for (const key of ['a', 'b', 'c', 'd']) await buses[0]!.enqueue(Jobs, key, { key });
      await until('the first worker has started all jobs', () => started.length === 4, WAIT_MS);
      await startWorker();
      await until('the second worker runs the moved jobs', () => started.length > 4, WAIT_MS);
      const moved = () => started.slice(4).map(({ message }) => message.id);
      const first = started.slice(0, 4).map(({ message }) => message);
      await until(
        'the moved jobs are aborted in the first worker',
        () => first.filter(({ signal }) => signal.aborted).length === moved().length,
        WAIT_MS,
      );
      const aborted = first.filter(({ signal }) => signal.aborted);
      expect(aborted.map(({ id }) => id).toSorted()).toEqual(moved().toSorted());
      expect(aborted[0]?.signal.reason).toMatchObject({
        code: 'ABORTED',
        detail: expect.stringContaining('was revoked'),
      });
    } finally {
      await Promise.all(buses.map((bus) => bus.close()));
      await server.close();
    }
  });
}

/** Adds and removes workers for `durationMs` while two long jobs run in two of four partitions. */
function testStickyJob(start: () => Promise<Server>, durationMs: number): void {
  it(
    'runs it once while later jobs with its key wait and other partitions continue',
    async () => {
      const server = await start();
      const buses: Bus[] = [];
      const started: { readonly job: string; readonly worker: number; readonly message: Message }[] = [];
      const startedJobs = (prefix: string): string[] =>
        started.map(({ job }) => job).filter((job) => job.startsWith(prefix));
      let finish: () => void = () => {};
      const finished = new Promise<void>((resolve) => (finish = resolve));
      const startWorker = async (): Promise<Bus> => {
        const worker = buses.length;
        const bus = new Bus({ service: 'w', engine: server.engine(), clock: nodeClock, random: nodeRandom });
        buses.push(bus);
        bus.work(Wide, async (job, message) => {
          started.push({ job, worker, message });
          if (job.startsWith('long')) await finished;
        });
        await bus.start();
        return bus;
      };
      try {
        const first = await startWorker();
        const keys = Array.from({ length: 24 }, (_, index) => `key-${index}`);
        for (const key of keys) await first.enqueue(Wide, `probe ${key}`, { key });
        await until('the partition of every key is known', () => started.length === keys.length, WAIT_MS);
        const keyByPartition = [0, 1, 2, 3].map(
          (index) => started.find(({ message }) => message.partition === index)!.message.key!,
        );
        for (const key of keyByPartition.slice(0, 2)) {
          await first.enqueue(Wide, `long ${key}`, { key });
          await first.enqueue(Wide, `next ${key}`, { key });
        }
        await until('both long jobs have started', () => startedJobs('long').length === 2, WAIT_MS);
        const sinceMs = performance.now();
        await Promise.all([startWorker(), startWorker(), startWorker()]); // At least one of the two busy partitions is due to move.
        const isShared = (): boolean => started.some(({ job, worker }) => job.startsWith('short') && worker > 0);
        for (let round = 0; performance.now() - sinceMs < (isShared() ? durationMs : WAIT_MS); round++) {
          for (const key of keyByPartition.slice(2)) await first.enqueue(Wide, `short ${round}`, { key });
          await until('the other partitions make progress', () => startedJobs(`short ${round}`).length === 2, WAIT_MS);
          await (await startWorker()).close();
        }
        expect(isShared()).toBe(true);
        expect([startedJobs('long').length, startedJobs('next').length]).toEqual([2, 0]);
        finish();
        await until('the waiting jobs are done', () => startedJobs('next').length === 2, WAIT_MS);
        expect(startedJobs('long')).toHaveLength(2);
        expect(started.some(({ message }) => message.signal.aborted)).toBe(false);
      } finally {
        finish();
        await Promise.all(buses.map((bus) => bus.close()));
        await server.close();
      }
    },
    durationMs + 2 * WAIT_MS,
  );
}

describe('a worker whose job outlasts the revocation of its partition', () => {
  describe('on a Trunkline broker', () => {
    testRevokedJob(async () => {
      const broker = await startTrunkline(await freePort());
      return {
        engine: () => kafka({ brokers: [broker.bootstrap], revokeDeadlineMs: REVOKE_MS }),
        close: () => broker.close(),
      };
    });
  });
  describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
    testRevokedJob(async () => {
      const server = await startRedis();
      return { engine: () => redis({ url: server.url, revokeDeadlineMs: REVOKE_MS }), close: () => server.close() };
    });
  });
});

describe('a worker with a long job while other workers join and leave', () => {
  /** The jobs outlast the rebalance timeout. */
  const options = { rebalanceTimeoutMs: 4_000, heartbeatMs: 200 }; // A member that stalls for longer is evicted.
  describe('on a Trunkline broker', () => {
    testStickyJob(async () => {
      const broker = await startTrunkline(await freePort());
      return { engine: () => kafka({ brokers: [broker.bootstrap], ...options }), close: () => broker.close() };
    }, 8_000);
  });
  describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'on Apache Kafka', () => {
    testStickyJob(async () => {
      const broker = await startApacheKafka({ port: PORT });
      return { engine: () => kafka({ brokers: [broker.bootstrap], ...options }), close: () => broker.close() };
    }, 8_000);
  });
  describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
    testStickyJob(async () => {
      const server = await startRedis();
      return { engine: () => redis({ url: server.url }), close: () => server.close() };
    }, 5_000);
  });
});
