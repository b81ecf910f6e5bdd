import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, Reject, json, queue } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { RedisEngine } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';

const WAIT_MS = 40_000;
const HOUR_MS = 3_600_000;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

interface Server {
  engine(jobStore: boolean): BusEngine;
  close(): Promise<unknown>;
}

describe('on a cluster of brokers', () => {
  describeMovedQueues(async () => {
    const cluster = await EmbeddedCluster.start({ nodes: 3, memory: true });
    const brokers = cluster.bootstrap.split(',');
    return { engine: (jobStore) => new KafkaEngine({ brokers, jobStore }), close: () => cluster.close() };
  });
});

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  describeMovedQueues(async () => {
    const server = await startRedis();
    return { engine: (jobStore) => new RedisEngine({ url: server.url, jobStore }), close: () => server.close() };
  });
});

/** The log-based store has spread the jobs of these queues over partitions, and the job store uses only the first. */
function describeMovedQueues(startServer: () => Promise<Server>): void {
  const buses: Bus[] = [];
  let server: Server;

  beforeAll(async () => void (server = await startServer()));
  afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));
  afterAll(() => server.close());

  async function start(jobStore: boolean, register: (bus: Bus) => void = () => {}) {
    const engine = server.engine(jobStore);
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    buses.push(bus);
    register(bus);
    await bus.start();
    const hasMoved = async (name: string) => (await engine.capabilities.jobs!.moves.stageOf(name)) === 'stored';
    return { bus, moved: (name: string) => until(`${name} to move`, () => hasMoved(name), WAIT_MS) };
  }

  it('keeps the dedupe windows of every key and priority', async () => {
    const Mails = queue('mails', json<string>(), { priorities: true });
    const handled: string[] = [];
    const work = (bus: Bus) => bus.work(Mails, (mail) => void handled.push(mail));
    const jobs = [...KEYS.map((key) => ({ key })), { priority: 'high' as const }, { delayMs: 10 }, {}];
    const send = (bus: Bus, text: string, ids: string) =>
      Promise.all(jobs.map((job, at) => bus.enqueue(Mails, text, { ...job, dedupeId: ids + at, dedupeMs: HOUR_MS })));
    const before = await start(false, work);
    await send(before.bus, 'first', 'old');
    await until('the first jobs', () => handled.length === jobs.length, WAIT_MS);
    const sender = await start(true);
    await before.bus.close();

    const worker = await start(true, work);
    await worker.moved('mails');
    await send(sender.bus, 'duplicate', 'old');
    await send(sender.bus, 'new', 'new');
    await sender.bus.enqueue(Mails, 'new', { dedupeId: `old${KEYS.length}`, dedupeMs: HOUR_MS }); // Another priority.
    await until('the new jobs', () => handled.filter((mail) => mail === 'new').length > jobs.length, WAIT_MS);
    expect(handled.filter((mail) => mail === 'duplicate')).toEqual([]);
  });

  it('puts a redriven dead letter in the place of its failed job', async () => {
    const Reports = queue('reports', json<string>(), { tracked: true });
    const before = await start(false, (bus) => bus.work(Reports, () => Promise.reject(new Reject('no data'))));
    await Promise.all(KEYS.map((key) => before.bus.enqueue(Reports, key, { id: key, key })));
    await until('the failures', async () => (await before.bus.jobs(Reports).counts()).failed === KEYS.length, WAIT_MS);
    await before.bus.close();

    const worker = await start(true, (bus) => bus.work(Reports, () => {}));
    await worker.moved('reports');
    const tool = await start(true);
    await worker.bus.deadLetters('reports.workers').redrive({ limit: KEYS.length / 2 });
    await tool.bus.deadLetters('reports.workers').redrive();
    const counts = () => worker.bus.jobs(Reports).counts();
    await until('the redriven jobs', async () => (await counts()).completed === KEYS.length, WAIT_MS);
    expect(await counts()).toMatchObject({ failed: 0 });
  });
}
