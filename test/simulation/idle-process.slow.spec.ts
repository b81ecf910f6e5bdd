// What a process with many handlers costs while it is idle, and what its members keep although they share a connection.
import { afterEach, expect, it } from '@jest/globals';
import { Bus, call, json, topic } from '@trunkline/bus';
import { isCallBatch } from '@trunkline/call-router';
import { GroupMember, KafkaClient } from '@trunkline/kafka-client';
import { KafkaEngine } from '@trunkline/engine-kafka';
import type { Link, Network } from '@trunkline/kernel';
import { DescribeGroups, LeaveGroup, decodeRequestHeader } from '@trunkline/kafka-protocol';
import { ReceivedFrames } from '../../libs/test-support/src/broker/received-frames.js';
import { bootstrapOf } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';
import { SimHost } from './system/host.js';

const START_MS = 60_000;
const SESSION_MS = 10_000;
const BOOTSTRAP = bootstrapOf([1, 2, 3]);

let cluster: ProbedCluster;
afterEach(() => cluster.close());

async function startCluster(): Promise<void> {
  cluster = await ProbedCluster.start({ 'trunkline.push.enable': 'true', 'offsets.topic.num.partitions': '1' });
}

/** A host that counts its connections, requests, received frames and timers. It drops requests of `dropped` APIs. */
function countedHost(name: string) {
  const host = new SimHost(cluster.sim, cluster.network, name, undefined, true);
  const counts = { connections: 0, requests: [] as string[], frames: 0, timers: 0, timersSet: 0, sentBytes: 0 };
  const dropped = new Set<number>();
  const watch = (link: Link): Link => {
    const [open, write] = [link.open.bind(link), link.write.bind(link)];
    const [sent, received] = [new ReceivedFrames(), new ReceivedFrames()];
    counts.connections += 1;
    link.write = (chunks) => {
      const frames = [...sent.take(Buffer.concat(chunks))];
      const apis = frames.map((frame) =>
        isCallBatch(frame) ? { key: -1, name: 'calls' } : decodeRequestHeader(frame).api,
      );
      counts.sentBytes += Buffer.concat(chunks).length;
      counts.requests.push(...apis.map((api) => api.name));
      if (!apis.some(({ key }) => dropped.has(key))) write(chunks);
    };
    link.open = (events) =>
      open({
        data: (bytes) => {
          counts.frames += [...received.take(bytes)].length;
          events.data(bytes);
        },
        drained: () => events.drained(),
        closed: (reason) => {
          counts.connections -= 1;
          events.closed(reason);
        },
      });
    return link;
  };
  const { network: inner, clock: innerClock } = host.ports;
  const network: Network = {
    listen: (address, accept) => inner.listen(address, accept),
    connect: async (address, timeoutMs) => watch(await inner.connect(address, timeoutMs)),
  };
  const after = (delayMs: number, run: () => void) => {
    counts.timersSet += 1;
    return innerClock.after(delayMs, () => {
      counts.timers += 1;
      run();
    });
  };
  return { host, counts, dropped, ports: { ...host.ports, network, clock: { ...innerClock, after } } };
}

async function startBus(name: string, handlerPairs: number) {
  const counted = countedHost(name);
  const { clock, random } = counted.ports;
  const engine = new KafkaEngine({ brokers: BOOTSTRAP.split(',') }, counted.ports);
  const bus = new Bus({ service: name, engine, clock, random, announcements: false });
  for (let index = 0; index < handlerPairs; index++) {
    bus.subscribe(topic(`events-${index}`, json(), { partitions: 3 }), () => {});
    bus.respond(call(`${name}-${index}`, { request: json(), reply: json(), partitions: 3 }), () => index);
  }
  await cluster.sim.settle(`${name} starts`, bus.start(), START_MS);
  await cluster.sim.run(5_000);
  return { ...counted, bus };
}

async function startMembers(
  name: string,
  groups: readonly string[],
  lease: { leaseMs?: number } = { leaseMs: 120_000 },
) {
  const counted = countedHost(name);
  const client = new KafkaClient({ bootstrap: BOOTSTRAP }, counted.ports);
  const members = [];
  for (const groupId of groups) {
    const options = { groupId, topics: ['t'], sessionTimeoutMs: SESSION_MS, heartbeatMs: 1_000, ...lease };
    const member = new GroupMember(client.cluster, options, { onAssigned() {}, onRevoked() {}, onLost() {} });
    await cluster.sim.settle('the member joins', member.ready, START_MS);
    await cluster.sim.run(370); // Their heartbeats start out of phase.
    members.push(member);
  }
  await cluster.sim.run(3_000);
  return { ...counted, members };
}

async function memberCounts(groups: string[]): Promise<number[]> {
  const { leader } =
    cluster.controller.broker!.components.metadata.image.topics.byName('__consumer_offsets')!.partitions[0]!;
  const describing = cluster.nodes[leader - 1]!.connect()!.send(DescribeGroups, 5, { groups });
  return (await cluster.sim.settle('the description', describing, 1_000)).groups.map(({ members }) => members.length);
}

it('holds as many connections with 20 handlers as with 2, and is about as quiet', async () => {
  await startCluster();
  const [small, large] = [await startBus('small', 1), await startBus('large', 10)];
  Object.assign(large.counts, { requests: [], frames: 0, timers: 0, timersSet: 0 });
  await cluster.sim.run(10_000);
  const { connections, requests, frames, timers, timersSet } = large.counts;
  // Each of three brokers may have a control, a push and an admin connection, and any of them is opened on demand.
  expect(connections).toBeLessThanOrEqual(small.counts.connections + 4);
  expect(requests.filter((name) => name.includes('Heartbeat')).length).toBeLessThanOrEqual(11);
  expect(requests.length).toBeLessThan(30);
  expect(frames).toBeLessThan(100);
  expect(timers).toBeLessThan(60);
  expect(timersSet).toBeLessThan(120);
  expect(large.bus.health().status).toBe('up');
}, 120_000);

it('aligns the heartbeats of members that joined at different times, and notices a rebalance with the next', async () => {
  await startCluster();
  const { counts, members } = await startMembers('first', ['a', 'b', 'c']);
  counts.requests = [];
  await cluster.sim.run(5_000);
  expect(counts.requests.filter((name) => name.includes('Heartbeat'))).toHaveLength(5);
  const client = new KafkaClient({ bootstrap: BOOTSTRAP }, countedHost('second').ports);
  const listener = { onAssigned() {}, onRevoked() {}, onLost() {} };
  const joining = new GroupMember(client.cluster, { groupId: 'b', topics: ['t'] }, listener);
  await cluster.sim.settle('the rebalance', joining.ready, 1_200);
  await cluster.sim.run(20); // The two members receive their assignments in either order.
  expect(members.map(({ assigned }) => assigned.length < 3)).toEqual([false, true, false]);
}, 60_000);

it('keeps its members in their generations for several sessions with heartbeats that do not name them', async () => {
  await startCluster();
  const { counts, members } = await startMembers('app', ['a', 'b', 'c', 'd'], {});
  const generations = members.map(({ generation }) => generation);
  counts.sentBytes = 0;
  await cluster.sim.run(30_000);
  expect(counts.sentBytes / 30).toBeLessThan(60);
  expect(members.map(({ generation }) => generation)).toEqual(generations);
  expect(await memberCounts(['a', 'b', 'c', 'd'])).toEqual([1, 1, 1, 1]);
}, 60_000);

it('tells the coordinator of a longer lease, although the heartbeats are being repeated', async () => {
  await startCluster();
  const { host, members } = await startMembers('app', ['a', 'b'], { leaseMs: 15_000 });
  members[0]!.extendLease(40_000);
  await cluster.sim.run(1_100);
  void host.blockEventLoop(100_000);
  await cluster.sim.run(30_000);
  expect(await memberCounts(['a', 'b'])).toEqual([1, 0]);
}, 60_000);

it('keeps every member of a blocked process, and removes them all when it dies', async () => {
  await startCluster();
  const { host } = await startMembers('app', ['a', 'b']);
  void host.blockEventLoop(100_000);
  await cluster.sim.run(3 * SESSION_MS);
  expect(await memberCounts(['a', 'b'])).toEqual([1, 1]);
  host.crash(true);
  cluster.network.resume(host.name);
  await cluster.sim.run(SESSION_MS / 2);
  expect(await memberCounts(['a', 'b'])).toEqual([0, 0]);
}, 60_000);

it('ends the lease of a member that closed without leaving, although the others stay connected', async () => {
  await startCluster();
  const { host, members, dropped } = await startMembers('app', ['a', 'b']);
  dropped.add(LeaveGroup.key);
  await cluster.sim.settle('the member closes', members[0]!.close(100), 1_000);
  await cluster.sim.run(2_000);
  void host.blockEventLoop(100_000);
  await cluster.sim.run(SESSION_MS + 3_000);
  expect(await memberCounts(['a', 'b'])).toEqual([0, 1]);
}, 60_000);
