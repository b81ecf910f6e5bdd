import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join as joinPath } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import type { Subscription } from '@trunkline/bus/engine';
import { EmbeddedBroker, EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { fromUtf8, silentLogger, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { DEMAND, NEVER, completed, job, join, openQueue, valueOf } from '../job-store-fixture.js';

const PARTITIONS = [0, 1, 2, 3];
const WAIT_MS = 30_000;

const engines: KafkaEngine[] = [];
let names = 0;

const closeEngines = () => Promise.all(engines.splice(0).map((engine) => engine.close()));

async function connect(bootstrap: string): Promise<KafkaEngine> {
  const engine = new KafkaEngine({ brokers: bootstrap.split(','), commitMs: 20, heartbeatMs: 200 });
  engines.push(engine);
  await engine.start();
  return engine;
}

/** A queue of the log-based store, with the topic for its high priority. */
async function plainQueue(engine: KafkaEngine, channel = `plain-${++names}`) {
  const [group, high, { moves }] = [`${channel}.workers`, `${channel}.high`, engine.capabilities.jobs!];
  await engine.ensure([channel, high].map((name) => ({ channel: name, isWork: true })));
  const seen: string[] = [];
  const work = (channels = [channel]): Promise<Subscription> => {
    const mode = { kind: 'group', group } as const;
    const options = { channels, mode, order: 'key', concurrency: 8, from: 'earliest' } as const;
    return engine.subscribe(options, async ({ value }) => void seen.push(fromUtf8(value!)));
  };
  const tryTake = async () => (await moves!.hold(channel, 'a', WAIT_MS)) && (await moves!.take(channel, 'a'));
  return {
    channel,
    high,
    moves: moves!,
    seen,
    tryTake,
    send: (name: string, to = channel) => engine.publish(PARTITIONS.map((partition) => job(to, name, { partition }))),
    take: () => until('the queue is taken', tryTake, WAIT_MS),
    async drain(count: number, channels = [channel]) {
      const worker = await work(channels);
      await until(`${count} jobs have run`, () => seen.length >= count, WAIT_MS);
      await worker.close(WAIT_MS);
    },
  };
}

async function waitingIn(engine: KafkaEngine, channel: string): Promise<string[]> {
  const queue = await openQueue(engine, channel);
  const { jobs } = await queue.list({ order: 'oldest', limit: 100 });
  const waiting = jobs.filter(({ state }) => state === 'waiting');
  return await Promise.all(waiting.map(async ({ offset }) => valueOf({ record: (await queue.record(offset))! })));
}

describe('on one broker', () => {
  let dataDir: string;
  let broker: EmbeddedBroker;

  beforeAll(async () => {
    dataDir = await mkdtemp(joinPath(tmpdir(), 'trunkline-moves-'));
    broker = await EmbeddedBroker.start({ dataDir });
  });
  afterEach(closeEngines);
  afterAll(async () => {
    await broker.close();
    await rm(dataDir, { recursive: true, force: true });
  });

  async function restart(): Promise<KafkaEngine> {
    await closeEngines();
    await broker.close();
    broker = await EmbeddedBroker.start({ dataDir });
    return await connect(broker.bootstrap);
  }

  it('forgets a hold in a restart', async () => {
    const { channel, moves } = await plainQueue(await connect(broker.bootstrap));
    expect(await moves.hold(channel, 'a', WAIT_MS)).toBe(true);
    const after = (await restart()).capabilities.jobs!.moves;
    expect({ stage: await after.stageOf(channel), isTaken: await after.take(channel, 'a') }).toEqual({
      stage: 'log',
      isTaken: false,
    });
  });

  it('lets a member drain the high topic from its old position', async () => {
    const plain = await plainQueue(await connect(broker.bootstrap));
    await plain.send('old', plain.high);
    await plain.drain(4, [plain.channel, plain.high]);
    await plain.take();
    await plain.send('late', plain.high);
    await plain.send('new');

    const after = await plainQueue(await restart(), plain.channel);
    await after.drain(4, [plain.high]);
    expect(after.seen).toEqual(['late', 'late', 'late', 'late']);
  });

  it('is not kept from a move by markers and aborted records, but by an open transaction', async () => {
    const engine = await connect(broker.bootstrap);
    const plain = await plainQueue(engine);
    const producer = engine.native().producer({ transactionalId: plain.channel });
    await producer.initTransactions();
    const send = async (value: string) => {
      producer.beginTransaction();
      await producer.send({ topic: plain.channel, partition: 1, value: utf8(value) });
    };
    await send('committed');
    await producer.commitTransaction();
    await plain.drain(1);
    await send('aborted');
    expect(await plain.tryTake()).toBe(false);
    await producer.abortTransaction();
    await plain.take();
    expect(await waitingIn(engine, plain.channel)).toEqual([]);
  });

  it('ignores the journal of a queue that was disowned, and never disowns it again', async () => {
    const engine = await connect(broker.bootstrap);
    const { jobs } = engine.capabilities;
    const channel = `disowned-${++names}`;
    const queue = await openQueue(engine, channel, 4);
    await engine.publish([job(channel, 'old', { id: 'old' })]);
    expect(await queue.lookup('old')).toMatchObject({ state: 'waiting' }); // This writes the journal.
    expect(await jobs!.disown(channel)).toBe(true);
    const plain = await plainQueue(engine, channel);
    expect(await plain.tryTake()).toBe(false); // It has no group, but its records include that journal.
    await plain.drain(1);
    await plain.take();
    expect(await jobs!.disown(channel)).toBe(false);
    await engine.publish([job(channel, 'new')]);
    expect(await waitingIn(engine, channel)).toEqual(['new']);
    expect(await waitingIn(await restart(), channel)).toEqual(['new']);
  });

  it('notifies a sender when a worker that owns partitions takes its queue back', async () => {
    const Reports = queue(`reports-${++names}`, json<string>(), { priorities: true });
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (text: string) => void warnings.push(text) };
    const start = async (service: string) => {
      const bus = new Bus({
        service,
        engine: new KafkaEngine({ brokers: [broker.bootstrap] }),
        logger,
        clock: nodeClock,
        random: nodeRandom,
      });
      await bus.start();
      return bus;
    };
    const [api, worker] = [await start('api'), await start('worker')];
    try {
      await api.enqueue(Reports, 'first');
      const seen: string[] = [];
      await worker.work(Reports, (input) => void seen.push(input), { order: 'partition' }).ready();
      await until('the first job has run', () => seen.length === 1);
      await api.enqueue(Reports, 'second', { priority: 'high' });
      await until('the second job has run', () => seen.length === 2);
      // Only the log-based store has a topic for the high priority.
      const { offsetRanges } = (await connect(broker.bootstrap)).capabilities.admin;
      expect((await offsetRanges(`${Reports.name}.high`)).filter(({ end }) => end > 0)).toHaveLength(1);
      expect(warnings).toEqual([expect.stringContaining(`queue ${Reports.name} has one partition`)]);
    } finally {
      await Promise.all([api.close(), worker.close()]);
    }
  });

  it('keeps the start of a queue whatever clients do to its configs', async () => {
    const engine = await connect(broker.bootstrap);
    const plain = await plainQueue(engine);
    await plain.send('old');
    await plain.drain(4);
    await plain.take();
    const { configs } = engine.native().admin();
    const [topic, name] = [{ type: 'topic', name: plain.channel } as const, 'trunkline.job.store.move'];
    expect((await configs.alter([{ ...topic, set: { [name]: '{}' } }])).get(topic)?.error?.code).toBe('INVALID_CONFIG');
    await configs.alter([{ ...topic, remove: [name] }]);
    expect(await waitingIn(await restart(), plain.channel)).toEqual([]);
  });
});

describe('on three brokers', () => {
  let cluster: EmbeddedCluster;

  beforeAll(async () => void (cluster = await EmbeddedCluster.start({ nodes: 3, memory: true })));
  afterEach(async () => {
    await closeEngines();
    for (const node of [1, 2, 3]) if (!cluster.running.includes(node)) await cluster.restart(node);
    await cluster.waitUntilHealthy();
  });
  afterAll(() => cluster.close());

  it('moves a dozen queues at once, and runs only their later jobs after a crash', async () => {
    const engine = await connect(cluster.bootstrap);
    const queues = await Promise.all(Array.from({ length: 12 }, () => plainQueue(engine)));
    await Promise.all(
      queues.map(async (plain) => {
        await plain.send('old');
        await plain.drain(4);
        await plain.take();
        await plain.send('new');
      }),
    );
    await cluster.waitUntilHealthy();
    await cluster.crash(cluster.controller!);
    for (const { channel, moves } of queues) {
      expect(await moves.stageOf(channel)).toBe('importing');
      await moves.finish(channel);
      expect(await moves.stageOf(channel)).toBe('stored');
      const worker = await join(await openQueue(engine, channel));
      const values: string[] = [];
      while (values.length < 4) {
        const { jobs } = await worker.claim(DEMAND, NEVER);
        values.push(...jobs.map(valueOf));
        await worker.settle(jobs.map(completed));
      }
      expect({ values, waiting: await waitingIn(engine, channel) }).toEqual({
        values: ['new', 'new', 'new', 'new'],
        waiting: [],
      });
    }
  });

  it.each(PARTITIONS)('does not take a queue with an unfinished job in partition %i', async (partition) => {
    const engine = await connect(cluster.bootstrap);
    const plain = await plainQueue(engine);
    await plain.send('old');
    await plain.drain(4);
    await engine.publish([job(plain.channel, 'late', { partition })]);
    expect(await plain.tryTake()).toBe(false);
    await plain.drain(5);
    await plain.take();
  });

  it('loses the hold with its leader, and moves on the next one', async () => {
    const plain = await plainQueue(await connect(cluster.bootstrap));
    await cluster.waitUntilHealthy();
    await plain.moves.hold(plain.channel, 'a', WAIT_MS);
    await cluster.crash(cluster.leaderOf(plain.channel)!);
    expect(await plain.moves.take(plain.channel, 'a')).toBe(false);
    await plain.take();
    expect(await plain.moves.stageOf(plain.channel)).toBe('importing');
  });
});
