// A bus that is cut from one healthy broker, without relays and without the job store, as on Apache Kafka.
import { afterEach, describe, expect, it } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';
import { partitionOfKey } from '@trunkline/kafka-protocol';
import { firstValueFrom } from 'rxjs';
import { bootstrapOf } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';
import { SimHost } from './system/host.js';

/** Virtual time. It covers the detection of the fault, and is far below the timeouts of sends and calls. */
const SERVED_MS = 5_000;
const START_MS = 60_000;
const KEYS = Array.from({ length: 12 }, (_, index) => `key-${index}`);
const Echo = call('echo', {
  request: json<number>(),
  reply: json<number>(),
  timeoutMs: 60_000,
  partitions: 3,
  redeliver: true,
});

let cluster: ProbedCluster;
afterEach(() => cluster.close());

async function startCluster(settings: Record<string, string> = {}): Promise<void> {
  cluster = await ProbedCluster.start({
    'trunkline.relay.max.connections': '0',
    'offsets.topic.num.partitions': '1',
    ...settings,
  });
}

/** `inbox` is the inbox partition that the bus starts with. */
function processOptions(name: string, inbox = 0) {
  const { ports } = new SimHost(cluster.sim, cluster.network, name, undefined, false);
  const engine = new KafkaEngine({ brokers: bootstrapOf([1, 2, 3]).split(','), jobStore: false }, ports);
  const random = Object.assign(Object.create(ports.random), { below: () => inbox, uuid: () => ports.random.uuid() });
  return { service: name, engine, clock: ports.clock, random };
}

async function startBus(name: string, setUp: (bus: Bus) => unknown, inbox = 0): Promise<Bus> {
  const bus = new Bus({ ...processOptions(name, inbox), limits: { inboxPartitions: 3 }, announcements: false });
  setUp(bus);
  await cluster.sim.settle(`${name} starts`, bus.start(), START_MS);
  return bus;
}

const leadersOf = (name: string): number[] =>
  cluster.controller.broker!.components.metadata.image.topics.byName(name)!.partitions.map(({ leader }) => leader);

/** A node that coordinates no group. A member that is cut from its coordinator must give up its partitions. */
const otherThanCoordinator = (): number => (leadersOf('__consumer_offsets')[0]! % 3) + 1;

const keysAvoiding = (nodeId: number, name: string): string[] =>
  KEYS.filter((key) => leadersOf(name)[partitionOfKey(Buffer.from(key), 3)] !== nodeId);

function cut(nodeId: number, ...hosts: string[]): void {
  for (const host of hosts) {
    cluster.network.drop(host, `node${nodeId}`);
    cluster.network.drop(`node${nodeId}`, host);
  }
}

const served = <T>(pending: Promise<T>): Promise<T> => cluster.sim.settle('the operation', pending, SERVED_MS);
const ignore = (pending: Promise<unknown>): void => void pending.catch(() => {});

describe('a bus that is cut from one broker', () => {
  it('sends and receives the events and jobs of the other partitions', async () => {
    await startCluster();
    const Events = topic('events', json<string>(), { partitions: 3 });
    const Jobs = queue('jobs', json<string>(), { partitions: 3 });
    const received = { events: [] as string[], jobs: [] as string[] };
    const bus = await startBus('app', (app) => {
      app.subscribe(Events, (key) => void received.events.push(key));
      app.work(Jobs, (key) => void received.jobs.push(key));
    });
    const nodeId = otherThanCoordinator();
    cut(nodeId, 'app');
    for (const key of KEYS) [bus.publish(Events, key, { key }), bus.enqueue(Jobs, key, { key })].forEach(ignore);
    await cluster.sim.run(SERVED_MS);
    expect({ events: received.events.toSorted(), jobs: received.jobs.toSorted() }).toEqual({
      events: keysAvoiding(nodeId, 'events').toSorted(),
      jobs: keysAvoiding(nodeId, 'jobs').toSorted(),
    });
  }, 60_000);

  describe('that leads its inbox partition', () => {
    /** Returns the node, its inbox partition, and a key whose requests avoid the node. */
    async function startResponder(handler: (value: number) => number | Promise<number>, concurrency = 64) {
      await startCluster({ 'trunkline.push.enable': 'false' }); // A routed reply does not pass through the inbox.
      await startBus('responder', (bus) => bus.respond(Echo, handler, { concurrency }));
      const first = await startBus('caller', () => {});
      await cluster.sim.settle('the inbox is created', first.request(Echo, 0), START_MS);
      await cluster.sim.settle('the first caller closes', first.close(), START_MS);
      const nodeId = otherThanCoordinator();
      return { nodeId, inbox: leadersOf('caller.inbox').indexOf(nodeId), key: keysAvoiding(nodeId, 'echo')[0]! };
    }

    it('gets its replies in another partition, and those of earlier requests after the fault', async () => {
      const { nodeId, inbox, key } = await startResponder((value) => value);
      const caller = await startBus('caller', () => {}, inbox);
      await served(caller.request(Echo, 1, { key }));
      cut(nodeId, 'caller');
      const earlier = caller.request(Echo, 2, { key });
      await cluster.sim.run(SERVED_MS);
      expect(await served(caller.request(Echo, 3, { key }))).toBe(3);
      cluster.heal();
      expect(await served(earlier)).toBe(2);
      const { status, inbox: moved } = caller.health();
      expect({ status, partition: moved?.partition }).toEqual({ status: 'up', partition: (inbox + 1) % 3 });
    }, 60_000);

    it('opens another partition for its first request', async () => {
      const { nodeId, inbox, key } = await startResponder((value) => value);
      const caller = await startBus('caller', () => {}, inbox);
      cut(nodeId, 'caller');
      expect(await served(caller.request(Echo, 1, { key }))).toBe(1);
    }, 60_000);

    it("responds to other callers while its replies to that partition wait, within the handler's concurrency", async () => {
      const handlers = { running: 0, most: 0 };
      const { nodeId, inbox, key } = await startResponder(async (value) => {
        handlers.most = Math.max(handlers.most, ++handlers.running);
        await new Promise<void>((resolve) =>
          cluster.sim.schedule(5_000, 'handler', cluster.controller.lifetime, resolve),
        );
        handlers.running -= 1;
        return value;
      }, 2);
      const blocked = await startBus('caller', () => {}, inbox);
      const other = await startBus('caller', () => {}, (inbox + 1) % 3);
      await served(Promise.all([blocked.request(Echo, 0, { key }), other.request(Echo, 0, { key })]));
      cut(nodeId, 'responder');
      const values = [1, 2, 3, 4, 5, 6];
      const waiting = Promise.all(values.map((value) => blocked.request(Echo, value, { key })));
      await cluster.sim.run(500);
      expect(await served(other.request(Echo, 7, { key }))).toBe(7);
      cluster.heal();
      expect(await served(waiting)).toEqual(values);
      await served(Promise.all(values.map((value) => other.request(Echo, value, { key }))));
      expect(handlers.most).toBe(2);
    }, 60_000);
  });
});

describe("Nest's client, when it is cut from the leader of its reply partition", () => {
  it('gets its responses in another partition, and those of earlier requests after the fault', async () => {
    await startCluster();
    const replyPartitions: number[] = [];
    await startBus('admin', (bus) => bus.declare([topic('echo', json(), { partitions: 3 })]));
    const server = new TrunklineServer(processOptions('server'));
    server.addHandler('echo', async (value, context) => {
      replyPartitions.push(Number(context.message.header('kafka_replyPartition')));
      return Number(value);
    });
    await cluster.sim.settle('the server listens', new Promise((resolve) => void server.listen(resolve)), START_MS);
    const nodeId = otherThanCoordinator();
    const [key] = keysAvoiding(nodeId, 'echo');
    const send = (client: TrunklineClient, value: number) => firstValueFrom(client.send('echo', { key, value }));
    const first = new TrunklineClient(processOptions('caller'));
    await cluster.sim.settle('the reply topic is created', send(first, 0), START_MS);
    await cluster.sim.settle('the first client closes', first.close(), START_MS);

    const inbox = leadersOf('caller.replies').indexOf(nodeId);
    const client = new TrunklineClient(processOptions('caller', inbox));
    await served(send(client, 1));
    cut(nodeId, 'caller');
    const earlier = send(client, 2);
    await cluster.sim.run(SERVED_MS);
    expect(await served(send(client, 3))).toBe('3');
    cluster.heal();
    expect(await served(earlier)).toBe('2');
    expect(replyPartitions).toEqual([0, inbox, inbox, inbox + 1]);
  }, 60_000);
});
