import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, type Queue, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`);
const WAIT_MS = 30_000;
const Named = queue('named', json<number>(), { partitions: 4 });
const Moved = queue('moved', json<number>());
const Urgent = queue('urgent', json<number>(), { priorities: true });

let broker: EmbeddedBroker;
let worker: Bus;
let relay: Bus;
let producer: KafkaEngine;
const buses: Bus[] = [];
/** The partitions of each key's jobs. Only a partition orders the jobs of a key across workers. */
let partitionsOf = new Map<string | undefined, number[]>();

async function start(queues: readonly Queue<number>[], jobStore = true) {
  const engine = new KafkaEngine({ brokers: [broker.bootstrap], partitions: 4, jobStore });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  buses.push(bus);
  for (const each of queues)
    bus.work(
      each,
      (_, { key, partition }) => void partitionsOf.set(key, [...(partitionsOf.get(key) ?? []), partition]),
    );
  await bus.start();
  return { bus, engine };
}

beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true });
  await (await start([Moved, Urgent], false)).bus.close();
  const tool = busInternals((await start([])).bus);
  await Promise.all([Moved, Urgent].map(({ name }) => tool.migrateToJobStore(name)));
  worker = (await start([Named, Moved, Urgent])).bus;
  ({ bus: relay, engine: producer } = await start([]));
});
afterAll(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await broker?.close();
});

/** Each key gets a job from `enqueue`, and then one from `sendSecond`. */
async function expectKeyOrder(jobs: Queue<number>, sendSecond: (key: string) => Promise<unknown>) {
  partitionsOf = new Map();
  await Promise.all(KEYS.map((key) => worker.enqueue(jobs, 1, { key }).then(() => sendSecond(key))));
  await until('all jobs have run', () => [...partitionsOf.values()].flat().length === 2 * KEYS.length, WAIT_MS);
  expect([...partitionsOf].filter(([, [first, second]]) => first !== second)).toEqual([]);
}

it.each([
  ['that names its partitions', Named],
  ['that has moved', Moved],
  ['with priorities that has moved', Urgent],
])('keeps the key order of a queue %s for a relay without the contract', (_, jobs) =>
  expectKeyOrder(jobs, async (key) => relay.prepared.send([await worker.prepared.create(jobs, 2, { key })])),
);

it('keeps the key order of a moved queue for a plain producer', () =>
  expectKeyOrder(Moved, (key) =>
    producer.publish([{ channel: Moved.name, key: utf8(key), value: utf8('2'), headers: new Map() }]),
  ));
