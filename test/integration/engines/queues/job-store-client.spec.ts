import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join as joinPath } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { ClaimedJob, JobQuery, EngineQueue } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine, type KafkaOptions } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import { partitionOfKey } from '@trunkline/kafka-protocol';
import { SimRandom, until } from '@trunkline/test-support';
import { FaultyNetwork } from '../../../conformance/client/faulty-network.js';
import {
  DEMAND,
  JobNetwork,
  NEVER,
  completed,
  job,
  join,
  leaseOf,
  openQueue,
  valueOf,
  work,
} from '../job-store-fixture.js';

let broker: EmbeddedBroker;
let engines: KafkaEngine[] = [];
let names = 0;

beforeAll(async () => void (broker = await EmbeddedBroker.start({ memory: true })));
afterEach(async () => {
  await Promise.all(engines.map((engine) => engine.close()));
  engines = [];
});
afterAll(() => broker.close());

async function start<N extends FaultyNetwork | JobNetwork = JobNetwork>(
  options: Partial<KafkaOptions> = {},
  network: N = new JobNetwork() as N,
) {
  const defer = (run: () => void) => void setImmediate(run);
  const engine = new KafkaEngine({ brokers: [broker.bootstrap], jobStore: true, ...options }, { network, defer });
  engines.push(engine);
  await engine.start();
  return { engine, network, channel: `queue-${++names}` };
}

const range = (length: number) => Array.from({ length }, (_, at) => at);

describe('an application with dozens of queues', () => {
  it('creates them with one request, and waits for all their jobs on one connection', async () => {
    const { engine, network, channel } = await start();
    const queues = await Promise.all(range(30).map((at) => openQueue(engine, `${channel}-${at}`)));
    const claims = (await Promise.all(queues.map(join))).map((worker) => worker.claim(DEMAND, NEVER));
    await Promise.all(queues.map((queue) => queue.lookup('unknown')));
    expect({ creates: network.count('CreateTopics'), connections: network.links.size }).toEqual({
      creates: 1,
      connections: 1,
    });
    expect(network.count('JobExchange')).toBeLessThan(12);

    await engine.publish(range(30).map((at) => job(`${channel}-${at}`, `${at}`)));
    expect((await Promise.all(claims)).map(({ jobs }) => Number(valueOf(jobs[0]!)))).toEqual(range(30));
  });

  it('opens the valid ones even if another name is invalid', async () => {
    const { engine, channel } = await start();
    const opened = await Promise.allSettled([openQueue(engine, channel), openQueue(engine, 'not valid')]);
    expect(opened.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  });

  it('waits for thousands of large results', async () => {
    const { engine, network, channel } = await start();
    const queue = await openQueue(engine, channel);
    const value = (at: number) => `${at}`.padEnd(at % 100 === 0 ? 500_000 : 10);
    await engine.publish(range(3_000).map((at) => job(channel, value(at), { id: `${at}` })));
    const waits = Promise.all(range(3_000).map((at) => queue.finished(`${at}`, NEVER)));
    const stop = new AbortController();
    const working = work(await join(queue), stop.signal, () => {}, { ...DEMAND, count: 3_000 });
    const wrong = (await waits).filter((found, at) => fromUtf8(found!.result!) !== value(at));
    stop.abort();
    await working;
    expect({ wrong: wrong.length, connections: network.links.size }).toEqual({ wrong: 0, connections: 1 });
  });
});

describe('a lost response', () => {
  it('gives back the jobs of a claim, without a crash or a wait for their leases', async () => {
    const { engine, network, channel } = await start({ graceMs: 600_000 });
    const worker = await join(await openQueue(engine, channel));
    await engine.publish([job(channel, 'lost once', { key: 'k' })]);
    network.cutsAt = 'lost once';
    const { jobs } = await worker.claim(DEMAND, NEVER);
    expect({ wasCut: network.cutsAt === undefined, jobs }).toMatchObject({ wasCut: true, jobs: [{ crashes: 0 }] });
  });

  it('is noticed on a silent connection', async () => {
    const { engine, network, channel } = await start({ graceMs: 1_000, defaultLeaseMs: 1_000, heartbeatMs: 300 });
    const worker = await join(await openQueue(engine, channel));
    const stop = new AbortController();
    const seen: string[] = [];
    const working = work(worker, stop.signal, (one) => seen.push(valueOf(one)));
    network.silence();
    await engine.publish([job(channel, 'job')]);
    await until('the job has arrived', () => seen.length > 0, 15_000);
    stop.abort();
    await working;
    expect(seen).toEqual(['job']);
  });

  it('neither repeats nor reorders a job, and leaves the outcomes of cancellations true', async () => {
    const { engine: sender, channel } = await start();
    await openQueue(sender, channel);
    const { engine, network } = await start({}, new FaultyNetwork(new NodeNetwork(), new SimRandom(1)));
    const queue = await openQueue(engine, channel);
    await sender.publish(range(30).map((at) => job(channel, 'cancelled', { id: `${at}` })));
    await sender.publish(range(300).map((at) => job(channel, `${at}`, { key: `${at % 3}` })));
    const worker = await join(queue);
    network.cutPercent = 10;
    const outcomes = [];
    for (const at of range(30)) outcomes.push(await queue.change(`${at}`, 'cancel'));
    const stop = new AbortController();
    const seen: ClaimedJob[] = [];
    await work(worker, stop.signal, (one) => seen.push(one) === 300 && stop.abort(), { ...DEMAND, perKeyMax: 3 });
    const ofKey = (key: number) => seen.map((one) => Number(valueOf(one))).filter((at) => at % 3 === key);
    expect(network.cuts).toBeGreaterThan(3);
    expect(outcomes).toEqual(Array(30).fill(true));
    expect(range(3).map(ofKey)).toEqual(range(3).map((key) => range(100).map((at) => 3 * at + key)));
    expect(seen.filter(({ crashes }) => crashes > 0)).toEqual([]);
  });
});

describe('a queue with several partitions', () => {
  async function filled() {
    const { engine, channel } = await start({ metadataMaxAgeMs: 200 });
    const queue = await openQueue(engine, channel, 3);
    await engine.publish(range(9).map((at) => job(channel, `${at}`, { id: `${at}`, partition: at % 3 })));
    return { engine, channel, queue };
  }

  async function listed(queue: EngineQueue, order: JobQuery['order']): Promise<string> {
    let page = await queue.list({ order, limit: 2 });
    const all = [...page.jobs];
    while (page.hasMore) {
      page = await queue.list({ order, limit: 2, after: order === 'id' ? all.at(-1)!.id : all.at(-1)!.offset });
      all.push(...page.jobs);
    }
    return all.map(({ id }) => id).join('');
  }

  it('counts, finds, lists, changes and purges the jobs of all of them', async () => {
    const { queue } = await filled();
    const found = (await queue.lookup('5', { withRecord: true }))!;
    expect([found.record, await queue.record(found.offset)].map((record) => valueOf({ record: record! }))).toEqual([
      '5',
      '5',
    ]);
    expect({
      id: await listed(queue, 'id'),
      oldest: await listed(queue, 'oldest'),
      newest: await listed(queue, 'newest'),
    }).toEqual({ id: '012345678', oldest: '036147258', newest: '852741630' });
    expect(await queue.change('4', 'cancel')).toBe(true);
    expect((await queue.stats()).counts).toMatchObject({ waiting: 8, cancelled: 1 });
    expect(await queue.purge({ states: ['delayed', 'waiting', 'retrying'] })).toBe(8);
  });

  it('runs them beside a backlog in the first, and never exceeds the demand', async () => {
    const { engine, channel, queue } = await filled();
    await engine.publish(range(2_000).map(() => job(channel, 'backlog')));
    const worker = await join(queue);
    const waiting = queue.finished('8', NEVER);
    const others: string[] = [];
    while (others.length < 6) {
      const { jobs } = await worker.claim({ ...DEMAND, count: 1 }, NEVER);
      expect(jobs).toHaveLength(1);
      if (jobs[0]!.record.partition > 0) others.push(valueOf(jobs[0]!));
      expect(await worker.renew(jobs.map(leaseOf))).toEqual({ lost: [], revoked: [] });
      await worker.settle(jobs.map(completed));
    }
    expect(others.toSorted()).toEqual(['1', '2', '4', '5', '7', '8']);
    expect(await waiting).toMatchObject({ state: 'completed' });
    expect((await queue.stats()).counts.waiting).toBeGreaterThan(1_000);
  });

  it('wakes a waiting worker for a partition that was added later', async () => {
    const { engine, channel } = await start({ metadataMaxAgeMs: 200 });
    const claiming = (await join(await openQueue(engine, channel))).claim(DEMAND, NEVER);
    const { engine: other } = await start();
    (
      await other
        .native()
        .admin()
        .topics.createPartitions([{ topic: channel, total: 2 }])
    ).value(channel);
    await other.native().cluster.refresh([channel], true);
    await other.publish([job(channel, 'foreign', { partition: 1 })]);
    expect((await claiming).jobs.map(valueOf)).toEqual(['foreign']);
  });

  it('deduplicates in the partition that a message names, and keeps the order of its key', async () => {
    const { engine, channel } = await start();
    const queue = await openQueue(engine, channel, 4);
    const key = range(10)
      .map(String)
      .find((one) => partitionOfKey(utf8(one), 4) !== 0)!;
    const once = (id: string) => ({ ...job(channel, id, { key }), dedupe: { id, windowMs: 60_000 } });
    await engine.publish([once('a'), job(channel, 'plain', { key }), once('a'), once('b')]);
    await engine.publish([once('b')]);
    const { jobs } = await (await join(queue)).claim({ ...DEMAND, perKeyMax: 10 }, NEVER);
    expect(jobs.map((one) => `${valueOf(one)} in ${one.record.partition}`)).toEqual(['a in 0', 'plain in 0', 'b in 0']);
  });
});

it('reports the members and the lag of the group of a queue', async () => {
  const { engine, channel } = await start();
  const queue = await openQueue(engine, channel);
  await engine.publish(range(5).map((at) => job(channel, `${at}`)));
  const [first, second] = [await join(queue), await join(queue)];
  await first.settle((await first.claim({ ...DEMAND, count: 2 }, NEVER)).jobs.slice(1).map(completed));
  const { members, lag } = (await start()).engine.capabilities;
  const group = `${channel}.workers`;
  expect({ members: await members.count(channel, group), lag: await lag(channel, group) }).toEqual({
    members: 2,
    lag: 4,
  });
  await second.close();
  expect(await members.count(channel, group)).toBe(1);
});

it('restarts the keyed jobs of an earlier embedded process without waiting for their leases', async () => {
  const dataDir = await mkdtemp(joinPath(tmpdir(), 'trunkline-jobs-'));
  const run = async (enqueues: boolean) => {
    const embedded = await EmbeddedBroker.start({ dataDir, client: { jobStore: true, graceMs: 600_000 } });
    const engine = embedded.engine();
    await engine.start();
    const queue = await openQueue(engine, 'mail');
    if (enqueues) await engine.publish([job('mail', 'job', { key: 'k' })]);
    const { jobs } = await (await join(queue)).claim(DEMAND, AbortSignal.timeout(10_000));
    await engine.close();
    await embedded.close();
    return jobs.map(({ crashes }) => crashes);
  };
  try {
    expect([await run(true), await run(false)]).toEqual([[0], [1]]);
  } finally {
    await rm(dataDir, { recursive: true, force: true });
  }
});
