import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, type Queue, fixed, queue, text } from '@trunkline/bus';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const WAIT_MS = 60_000;
/** Each record gets a segment of its own, which expires immediately. */
const EXPIRING = { 'segment.ms': '1', 'retention.ms': '1' };
const OPTIONS = { partitions: 1, retry: { attempts: 100, backoff: fixed(2_000) } } as const;
/** Their groups have different coordinators. */
const WORKED = Array.from({ length: 6 }, (_, index) => queue(`worked-${index}`, text(), OPTIONS));
const Unworked = queue('unworked', text(), OPTIONS);

let cluster: EmbeddedCluster;
const buses: Bus[] = [];

beforeAll(async () => {
  const set = { 'log.retention.check.interval.ms': '200' };
  cluster = await EmbeddedCluster.start({ nodes: 3, memory: true, set });
});
afterAll(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await cluster.close();
});

async function start(jobStore: boolean) {
  const engine = new KafkaEngine({ brokers: cluster.bootstrap.split(','), jobStore, commitMs: 20, heartbeatMs: 200 });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  buses.push(bus);
  await bus.start();
  return { bus, engine };
}

it('deletes only the finished jobs of log-based queues, also on the replicas that take over', async () => {
  const [{ bus, engine }, { bus: sender }] = [await start(false), await start(true)];
  const all: Queue<string>[] = [...WORKED, Unworked];
  await engine.ensure(all.map(({ name }) => ({ channel: name, partitions: 1, isWork: true })));
  await sender.enqueue(Unworked, 'waiting');
  await until('the sender has marked its queue', () => engine.capabilities.hasChannel('unworked.workers.dead'));
  const work = (job: string) => (job === 'finished' ? undefined : Promise.reject(new Error('not yet')));
  await Promise.all(WORKED.map((each) => bus.work(each, work).ready()));
  const changes = all.map(({ name }) => ({ type: 'topic', name, set: EXPIRING }) as const);
  (await engine.native().admin().configs.alter(changes)).check();

  const kept = async (each: Queue<string>) => await Array.fromAsync(bus.history(each), ({ payload }) => payload);
  const areFreed = async () => !(await Promise.all(WORKED.map(kept))).flat().includes('finished');
  const enqueue = (job: string) => Promise.all(WORKED.map((each) => bus.enqueue(each, job, { key: 'a' })));
  await enqueue('finished');
  const sentAtMs = Date.now();
  await until('the next record starts a segment', () => Date.now() > sentAtMs + 2);
  for (const job of ['retrying', 'waiting']) await enqueue(job);
  await until('the finished jobs are deleted', areFreed, WAIT_MS);
  const unfinished = [...WORKED.map(() => ['retrying', 'waiting']), ['waiting']];
  expect(await Promise.all(all.map(kept))).toEqual(unfinished);

  await cluster.waitUntilHealthy();
  await cluster.crash(cluster.running.find((node) => node !== cluster.controller)!);
  await until('the finished jobs are deleted on the new leaders', areFreed, WAIT_MS);
  expect(await Promise.all(all.map(kept))).toEqual(unfinished);
});
