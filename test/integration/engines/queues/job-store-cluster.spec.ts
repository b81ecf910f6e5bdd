import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { BusEngine, ClaimedJob } from '@trunkline/bus/engine';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { type KafkaOptions, kafka } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { DEMAND, NEVER, completed, job, join, leaseOf, openQueue, valueOf, work } from '../job-store-fixture.js';

let cluster: EmbeddedCluster;
let engine: BusEngine;
let names = 0;

beforeAll(async () => void (cluster = await EmbeddedCluster.start({ nodes: 3, memory: true })));
afterEach(async () => {
  cluster.heal();
  await engine.close();
  for (const node of [1, 2, 3]) if (!cluster.running.includes(node)) await cluster.restart(node);
  await cluster.waitUntilHealthy();
});
afterAll(() => cluster.close());

async function start(options: Partial<KafkaOptions> = {}) {
  engine = kafka({ brokers: cluster.bootstrap.split(','), jobStore: true, ...options });
  await engine.start();
  const channel = `queue-${++names}`;
  const queue = await openQueue(engine, channel);
  await until('every replica is in sync', () => cluster.inSync(channel).length === 3);
  return { channel, queue, leader: cluster.leaderOf(channel)! };
}

const range = (length: number) => Array.from({ length }, (_, at) => at);

it.each(['crash', 'stop'] as const)('keeps leases, parked claims and waits over a %s of the leader', async (fault) => {
  const { channel, queue, leader } = await start();
  await engine.publish([job(channel, 'first', { id: 'a', key: 'k' }), job(channel, 'second', { key: 'k' })]);
  const [holder, other] = [await join(queue), await join(queue)];
  const { jobs } = await holder.claim(DEMAND, NEVER);
  const stop = new AbortController();
  const seen: string[] = [];
  const working = work(other, stop.signal, (one) => seen.push(valueOf(one)));
  const waiting = queue.finished('a', NEVER);
  await holder.emit(leaseOf(jobs[0]!), 0, [utf8('before')]);
  const watching = queue.watch('a', { offset: 0, outputs: 1, state: 'running', starts: 1 }, NEVER);
  const updating = queue.updates((await queue.updates(undefined, NEVER)).cursor, NEVER);

  await cluster[fault](leader);
  await until('both workers have joined the new leader', async () => (await queue.stats()).workers === 2, 30_000);
  expect(await holder.renew(jobs.map(leaseOf))).toEqual({ lost: [], revoked: [], blocking: jobs.map(leaseOf) });
  expect(seen).toEqual([]);
  expect(await updating).toMatchObject({ hasGap: true });
  expect(await holder.emit(leaseOf(jobs[0]!), 0, [utf8('before'), utf8('after')])).toBe('stored');
  expect((await watching)!.outputs.map(({ value }) => fromUtf8(value))).toEqual(['after']);
  await holder.settle([{ ...completed(jobs[0]!), result: jobs[0]!.record.value! }]);
  expect(fromUtf8((await waiting)!.result!)).toBe('first');
  await until('the next job of the key has run', () => seen.length > 0);
  stop.abort();
  await working;
  expect(seen).toEqual(['second']);
});

it('runs every job once and in key order while the leader crashes under load', async () => {
  const { channel, queue, leader } = await start();
  const stop = new AbortController();
  const seen: ClaimedJob[] = [];
  const workers = await Promise.all(range(3).map(() => join(queue)));
  const working = workers.map((one) => work(one, stop.signal, (got) => seen.push(got), { ...DEMAND, count: 2 }));
  const sending = engine.publish(range(1_000).map((at) => job(channel, `${at}`, { key: `${at % 10}` })));
  await until('some jobs have run', () => seen.length >= 100);
  await cluster.crash(leader);
  await sending;
  await until('every job has run', () => seen.length >= 1_000, 60_000);
  stop.abort();
  await Promise.all(working);
  const ofKey = (key: number) => seen.map((one) => Number(valueOf(one))).filter((at) => at % 10 === key);
  expect(range(10).map(ofKey)).toEqual(range(10).map((key) => range(100).map((at) => 10 * at + key)));
  expect((await queue.stats()).counts).toMatchObject({ waiting: 0, running: 0 });
});

it('moves a parked claim from a leader that is cut off to its successor', async () => {
  const { channel, queue, leader } = await start({ metadataMaxAgeMs: 3_600_000 });
  const stop = new AbortController();
  const seen: string[] = [];
  const working = work(await join(queue), stop.signal, (one) => seen.push(valueOf(one)));

  const others = [1, 2, 3].filter((node) => node !== leader);
  for (const node of others) cluster.partition(leader, node);
  // A sender of its own, because a failed send would refresh the worker's metadata.
  const sender = kafka({ brokers: others.map((node) => cluster.bootstrap.split(',')[node - 1]!) });
  try {
    await until('another node leads', () => others.includes(cluster.leaderOf(channel)!), 20_000);
    await sender.start();
    await sender.publish([job(channel, 'job')]);
    await until('the job has run', () => seen.length > 0, 20_000);
  } finally {
    stop.abort();
    await Promise.all([working, sender.close()]);
  }
  expect(seen).toEqual(['job']);
});
