// Three buses under a steady load are cut from one broker, and must resume when the fault ends. They use neither relays
// nor the job store nor routed calls, as on Apache Kafka.
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { KafkaError } from '@trunkline/kafka-client';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { DedupeProduce, JobExchange, OpenCalls, ReadShareProgress } from '@trunkline/kafka-protocol';
import { bootstrapOf } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';
import { SimHost } from './system/host.js';

/** All times are virtual. */
const SERVED_MS = 5_000;
const RESUMED_MS = 2_000;
const START_MS = 60_000;
const TICK_MS = 250;
/** Longer than a group's session, and it ends long before TCP's next retransmission. */
const FAULT_MS = 14_000;
const HOSTS = ['sender', 'first', 'second'];

const Events = topic('events', json<number>(), { partitions: 3 });
const Ordered = queue('ordered', json<number>(), { partitions: 3 });
const Tracked = queue('tracked', json<number>(), { partitions: 3, tracked: true });
const Unordered = queue('unordered', json<number>(), { partitions: 3 });
const Echo = call('echo', {
  request: json<number>(),
  reply: json<number>(),
  timeoutMs: 60_000,
  partitions: 3,
  redeliver: true,
});

type Operation = { channel: string; startMs: number; endMs: number; partition?: number };

let cluster: ProbedCluster;
afterEach(() => {
  cluster.close();
  jest.restoreAllMocks();
});

function hideExtensions(): void {
  const prototype = Object.getPrototypeOf(new SimHost(cluster.sim, cluster.network, 'unused').client().cluster);
  const { versionOf } = prototype;
  jest.spyOn(prototype, 'versionOf').mockImplementation(function (this: unknown, ...args: unknown[]) {
    if (![DedupeProduce, JobExchange, OpenCalls, ReadShareProgress].some((api) => api === args[1]))
      return versionOf.apply(this, args);
    return Promise.reject(new KafkaError('UNSUPPORTED_BROKER', 'hidden by the test'));
  });
}

function createBus(host: string, service: string): Bus {
  const { ports } = new SimHost(cluster.sim, cluster.network, host, undefined, false);
  const engine = new KafkaEngine({ brokers: bootstrapOf([1, 2, 3]).split(','), jobStore: false }, ports);
  const { clock, random } = ports;
  return new Bus({ service, engine, clock, random, limits: { inboxPartitions: 3 }, announcements: false });
}

/** An operation lasts from its send until its handler runs, or until its reply arrives. */
async function startLoad() {
  cluster = await ProbedCluster.start({ 'trunkline.relay.max.connections': '0', 'offsets.topic.num.partitions': '1' });
  hideExtensions();
  const { sim } = cluster;
  const operations: Operation[] = [];
  const start = ({ name }: { name: string }) =>
    operations.push({ channel: name, startMs: sim.nowMs, endMs: Infinity }) - 1;
  const finish = (id: number, { partition }: { partition?: number } = {}): void => {
    if (operations[id]!.endMs === Infinity) Object.assign(operations[id]!, { endMs: sim.nowMs, partition });
  };
  const sender = createBus('sender', 'sender');
  sender.declare([Events, Ordered, Tracked, Unordered, Echo]);
  await sim.settle('the sender starts', sender.start(), START_MS);
  for (const host of ['first', 'second']) {
    const bus = createBus(host, 'receiver');
    bus.subscribe(Events, finish);
    bus.work(Ordered, finish);
    bus.work(Tracked, finish);
    bus.work(Unordered, finish, { order: 'none' });
    bus.respond(Echo, (id) => id);
    await sim.settle(`${host} starts`, bus.start(), START_MS);
  }
  let ticks = 0;
  const run = async (durationMs: number): Promise<void> => {
    for (const untilMs = sim.nowMs + durationMs; sim.nowMs < untilMs; await sim.run(TICK_MS)) {
      const options = { key: `key-${ticks++ % 6}` };
      // A rejected send leaves its operation unfinished.
      void Promise.allSettled([
        sender.publish(Events, start(Events), options),
        ...[Ordered, Tracked, Unordered].map((jobs) => sender.enqueue(jobs, start(jobs), options)),
        sender.request(Echo, start(Echo), options).then(finish),
      ]);
    }
  };
  await run(SERVED_MS);
  return { operations, run };
}

const leadersOf = (name: string): number[] =>
  cluster.controller.broker!.components.metadata.image.topics.byName(name)!.partitions.map(({ leader }) => leader);

describe('buses under load that are cut from one broker', () => {
  it.each([
    ['their coordinator', 0],
    ['another broker', 1],
  ])(
    'resume after a cut from %s, and meanwhile run the unordered jobs of the other partitions',
    async (_, distance) => {
      const { operations, run } = await startLoad();
      const { sim, network } = cluster;
      const nodeId = ((leadersOf('__consumer_offsets')[0]! - 1 + distance) % 3) + 1;
      const cutMs = sim.nowMs;
      for (const host of HOSTS) {
        network.drop(host, `node${nodeId}`);
        network.drop(`node${nodeId}`, host);
      }
      await run(FAULT_MS);
      cluster.heal();
      const healedMs = sim.nowMs;
      await run(RESUMED_MS);
      await sim.run(RESUMED_MS);

      const late = operations.filter(({ startMs, endMs }) => endMs - Math.max(startMs, healedMs) > RESUMED_MS);
      const leaders = leadersOf(Unordered.name);
      const servable = operations.filter(
        ({ channel, startMs, partition }) =>
          channel === Unordered.name && startMs >= cutMs && leaders[partition!] !== nodeId,
      );
      const stalled = servable.filter(({ startMs, endMs }) => endMs - startMs > SERVED_MS);
      expect({ late, stalled }).toEqual({ late: [], stalled: [] });
      expect(servable.length).toBeGreaterThan(20);
    },
    120_000,
  );
});
