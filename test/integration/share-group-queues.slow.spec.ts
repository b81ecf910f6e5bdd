import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { type Delivery, type SubscriptionOptions } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import type { KafkaEngine } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';

describe('log-based queues in a share group of the broker', () => {
  let broker: EmbeddedBroker;
  let operator: KafkaEngine;
  let queue = '';
  let queues = 0;
  let seen: Delivery[] = [];
  const engines: KafkaEngine[] = [];
  const texts = () => seen.map(({ value }) => fromUtf8(value!));
  const admin = () => operator.native().admin();
  const lag = () => operator.capabilities.lag(queue, queue);
  const drained = () => until('no job is left', async () => (await lag()) === 0);
  const migrate = () => operator.capabilities.admin.migrateToPartitions!([queue], queue);

  /** Each job's key is its first character. */
  const send = (...jobs: string[]) =>
    operator.publish(jobs.map((job) => ({ channel: queue, key: utf8(job[0]!), value: utf8(job), headers: new Map() })));

  async function createQueue(jobs: string[], partitions = 1) {
    queue = `jobs-${++queues}`;
    await operator.ensure([{ channel: queue, partitions, isWork: true }]);
    await send(...jobs);
  }

  async function work(
    sharing: 'leases' | 'partitions',
    handler: (text: string) => unknown = () => {},
    options: Partial<SubscriptionOptions> = {},
  ) {
    const engine = broker.kafka();
    engines.push(engine);
    await engine.start();
    const mode = { kind: 'group', group: queue, ...(sharing === 'leases' && { leases: true }) } as const;
    const defaults = {
      channels: [queue],
      mode,
      order: 'none',
      concurrency: 5,
      from: 'earliest',
      isWork: true,
    } as const;
    return await engine.subscribe({ ...defaults, ...options }, async (delivery) => {
      seen.push(delivery);
      await handler(fromUtf8(delivery.value!));
    });
  }

  /** Leaves a1 and c1 finished around b1. */
  async function halfWorkedQueue() {
    await createQueue(['a1', 'b1', 'c1']);
    const worker = await work('leases', (text) => (text === 'b1' ? new Promise(() => {}) : undefined));
    await until('two have finished', async () => seen.length === 3 && (await lag()) === 1);
    expect(worker.status().sharing).toBe('leases');
    seen = [];
    return worker;
  }

  beforeAll(async () => {
    const client = { heartbeatMs: 100, commitMs: 10, metadataMaxAgeMs: 200 };
    broker = await EmbeddedBroker.start({ memory: true, client });
    operator = broker.kafka();
    await operator.start();
  });
  afterEach(async () => {
    await Promise.all(engines.splice(0).map((engine) => engine.close()));
    seen = [];
  });
  afterAll(async () => {
    await operator.close();
    await broker.close();
  });

  it('become partitions for a worker with key order once they have no members, and repeat nothing', async () => {
    const sharing = await halfWorkedQueue();
    await expect(work('leases', () => {}, { order: 'key' })).rejects.toThrow('stop the other workers');
    await sharing.close(0);
    await send('d1');
    const owner = await work('leases', () => {}, { order: 'key' });
    await drained();
    expect({ sharing: owner.status().sharing, ran: texts() }).toEqual({ sharing: undefined, ran: ['b1', 'd1'] });
  });

  it('reject a worker that needs partitions until they are migrated, which repeats nothing', async () => {
    await (await halfWorkedQueue()).close(0);
    await expect(work('partitions')).rejects.toThrow(`queues migrate ${queue} --to partitions`);
    await expect(migrate()).rejects.toThrow('has finished jobs after unfinished ones');
    const worker = await work('leases');
    await drained();
    await expect(migrate()).rejects.toThrow('has members');
    await worker.close(1_000);
    await send('d1');
    expect([await migrate(), await migrate()]).toEqual(['migrated', 'unchanged']);
    expect((await work('leases')).status().sharing).toBeUndefined();
    await drained();
    expect(texts()).toEqual(['b1', 'd1']);
  });

  it('are consumed in one mode when workers of both start together', async () => {
    await createQueue(['a1', 'b1']);
    await Promise.allSettled([work('leases'), work('partitions')]);
    await drained();
    expect(texts().toSorted()).toEqual(['a1', 'b1']);
  });

  it('skip jobs that retention has deleted, and report a deleted topic', async () => {
    await createQueue(['a1', 'a2', 'a3']);
    const worker = await work('leases', () => {}, { paused: true });
    expect(await operator.capabilities.members.count(queue, queue)).toBe(1);
    (await admin().topics.deleteRecords([{ topic: queue, partition: 0, before: 2 }])).check();
    expect(await lag()).toBe(1);
    worker.resume();
    await drained();
    expect(texts()).toEqual(['a3']);
    (await admin().topics.delete([queue])).check();
    await until('it fails', () => worker.status().state === 'failed');
    (await admin().topics.create([{ name: queue, partitions: 2 }])).check();
    await until(
      'the sender knows it',
      async () => (
        await operator.native().cluster.refresh([queue], true),
        (await operator.capabilities.partitionCount!(queue)) === 2
      ),
    );
    await send('b1');
    await until('it recovers', () => seen.length === 2 && worker.status().state === 'running');
  });
});
