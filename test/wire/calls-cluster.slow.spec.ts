import { expect, it } from '@jest/globals';
import { AlterPartitionReassignments, CreateTopics } from '@trunkline/kafka-protocol';
import { startTestCluster, until } from '@trunkline/test-support';
import { CALL, callFixture } from './calls-fixture.js';

const { linkOn, onEnd } = callFixture();
const FAST_FENCING = { 'broker.heartbeat.interval.ms': '250', 'broker.session.timeout.ms': '3000' };

/** Node 1 is the controller. Node 2 routes the call, and node 3 is next. */
async function cluster(configOf?: (node: number) => Record<string, string>) {
  const nodes = await startTestCluster({ nodes: 3, config: FAST_FENCING, ...(configOf && { configOf }) });
  onEnd(() => nodes.stop());
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3, 1] }];
  const topics = [{ name: CALL, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await nodes.send(1, CreateTopics, 7, { topics, timeoutMs: 10_000 });
  const up = async () => (await linkOn(nodes.network.of('client'), { brokers: nodes.bootstrap })).reaches('up');
  const [caller, responder] = [await up(), await (await up()).attach(1)];
  const respondersOn = (node: number) => nodes.node(node).broker.components.calls.stats().responders;
  return { nodes, caller, responder, respondersOn };
}

it.each(['stops', 'crashes', 'is cut off from the other nodes'])(
  'moves to the next leader if the router %s',
  async (fault) => {
    const { nodes, caller, responder, respondersOn } = await cluster();
    expect([1, 2, 3].map(respondersOn)).toEqual([0, 1, 0]);
    for (const id of ['running', 'queued']) caller.request(id);
    await caller.absentMs();
    if (fault === 'stops') await nodes.stopNode(2);
    else if (fault === 'crashes') await nodes.crash(2);
    else for (const other of [1, 3]) nodes.partition(2, other);
    await Promise.all([caller.reaches('up', 2), responder.reaches('up', 2)]);
    if (fault === 'stops') expect(caller.all('refused')).toMatchObject([{ id: 'queued', reason: 'returned' }]);
    expect(await caller.absentMs()).toBeGreaterThanOrEqual(0);
    await responder.attach(1);
    caller.request('next');
    await responder.next('deliver', 'next');
    expect(respondersOn(3)).toBe(1);
    expect(caller.events.filter((event) => event === 'down ENGINE_REFUSED')).toEqual([]);
  },
);

it('is unrouted while a node without the extension leads', async () => {
  let isEnabled = true;
  const { nodes, caller } = await cluster((node) => ({ 'trunkline.push.enable': `${isEnabled || node !== 3}` }));
  isEnabled = false;
  await nodes.restart(3);
  const isr = () => nodes.node(1).broker.components.metadata.image.topics.byName(CALL)!.partitions[0]!.isr;
  await until('node 3 is in sync', () => isr().includes(3));
  await nodes.stopNode(2);
  await caller.reaches('unrouted');
  await nodes.stopNode(3);
  await caller.reaches('up', 2);
});

it('leaves a router that has not learned of its successor, although it is not fenced', async () => {
  const { nodes, responder, respondersOn } = await cluster(() => ({ 'broker.session.timeout.ms': '60000' }));
  nodes.partition(2, 1);
  const topics = [{ name: CALL, partitions: [{ partitionIndex: 0, replicas: [3, 1] }] }];
  await nodes.send(1, AlterPartitionReassignments, 0, { timeoutMs: 10_000, topics });
  await responder.reaches('up', 2);
  await responder.attach(1);
  await until('only the new router has the responder', () => respondersOn(2) === 0 && respondersOn(3) === 1);
  nodes.heal();
});
