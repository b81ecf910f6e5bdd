import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, Reject, every, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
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
    return { bus };
  }

  const migrate = async (name: string) => await busInternals((await start(true)).bus).migrateToJobStore(name);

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

    await migrate('mails');
    await start(true, work);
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

    await migrate('reports');
    const worker = await start(true, (bus) => bus.work(Reports, () => {}));
    const tool = await start(true);
    await worker.bus.deadLetters('reports.workers').redrive({ limit: KEYS.length / 2 });
    await tool.bus.deadLetters('reports.workers').redrive();
    const counts = () => worker.bus.jobs(Reports).counts();
    await until('the redriven jobs', async () => (await counts()).completed === KEYS.length, WAIT_MS);
    expect(await counts()).toMatchObject({ failed: 0 });
  });

  it('gives a schedule that has never run its late run after the migration', async () => {
    const dueAtMs = Math.ceil((Date.now() + 6_000) / 1_000) * 1_000;
    const times: number[] = [];
    // Its only time within weeks is the 1,000th multiple of its period.
    const schedule = (bus: Bus) => bus.schedule('rare', every(dueAtMs / 1_000), ({ atMs }) => void times.push(atMs));
    await (await start(false, schedule)).bus.close();
    await migrate('shop.rare.schedule');
    await until('the time has passed', () => Date.now() > dueAtMs, WAIT_MS);
    expect(times).toEqual([]);
    await Promise.all([start(true, schedule), start(true, schedule)]);
    await until('the late run', () => times.length > 0, WAIT_MS);
    expect(times).toEqual([dueAtMs]);
  });

  it('imports thousands of finished and delayed jobs', async () => {
    const Renders = queue('renders', json<number>(), { tracked: true, result: json<number>() });
    const before = await start(false, (bus) => bus.work(Renders, (job) => 2 * job, { concurrency: 100 }));
    const send = (job: number) => before.bus.enqueue(Renders, job, { id: `${job}`, delayMs: (job % 2) * HOUR_MS });
    await Promise.all(Array.from({ length: 3_000 }, (_, job) => send(job)));
    await until('the jobs', async () => (await before.bus.jobs(Renders).counts()).completed === 1_500, WAIT_MS);
    await before.bus.drain(WAIT_MS);
    await migrate('renders');
    const { bus } = await start(true);
    expect(await bus.jobs(Renders).counts()).toMatchObject({ completed: 1_500, delayed: 1_500, waiting: 0 });
    expect(await bus.job(Renders, '2998').result()).toBe(5_996);
  });
}
