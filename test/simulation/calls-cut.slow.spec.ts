// A caller is cut from the broker that routes its call. All times are virtual.
import { afterEach, expect, it } from '@jest/globals';
import { Bus, call, json } from '@trunkline/bus';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { bootstrapOf } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';
import { SimHost } from './system/host.js';

const START_MS = 60_000;
/** A heartbeat, the time until it is overdue, and the probes. */
const NOTICED_MS = 5_000;
const Echo = call('echo', { request: json<number>(), reply: json<number>(), timeoutMs: 60_000, redeliver: false });

let cluster: ProbedCluster;
afterEach(() => cluster.close());

async function startBus(service: string, setUp: (bus: Bus) => unknown): Promise<Bus> {
  const { ports } = new SimHost(cluster.sim, cluster.network, service, undefined, false);
  const engine = new KafkaEngine({ brokers: bootstrapOf([1, 2, 3]).split(',') }, ports);
  const bus = new Bus({ service, engine, clock: ports.clock, random: ports.random, announcements: false });
  setUp(bus);
  await cluster.sim.settle(`${service} starts`, bus.start(), START_MS);
  return bus;
}

async function cutCaller(settings: Record<string, string> = {}): Promise<Bus> {
  const config = { 'trunkline.push.enable': 'true', 'offsets.topic.num.partitions': '1', ...settings };
  cluster = await ProbedCluster.start(config);
  await startBus('responder', (bus) => bus.respond(Echo, (value) => value));
  const caller = await startBus('caller', () => {});
  await cluster.sim.settle('the first call', caller.request(Echo, 0), START_MS);
  const router = cluster.nodes.find(({ broker }) => broker!.components.calls.stats().replies === 1)!;
  cluster.network.drop('caller', router.name);
  cluster.network.drop(router.name, 'caller');
  await cluster.sim.run(NOTICED_MS);
  return caller;
}

it('reaches the router through another broker', async () => {
  const caller = await cutCaller();
  expect(await cluster.sim.settle('the call', caller.request(Echo, 1), 1_000)).toBe(1);
}, 120_000);

it('holds its requests without a relay, reports the outage, and sends them when it ends', async () => {
  const caller = await cutCaller({ 'trunkline.relay.max.connections': '0' });
  const held = caller.request(Echo, 1);
  await cluster.sim.run(NOTICED_MS);
  expect(JSON.stringify(caller.health())).toContain('the router of echo is unreachable');
  cluster.heal();
  expect(await cluster.sim.settle('the call', held, 2_000)).toBe(1);
}, 120_000);
