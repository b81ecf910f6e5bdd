import { afterEach, expect, it } from '@jest/globals';
import { FindCoordinator, Heartbeat, Metadata, errorName } from '@trunkline/kafka-protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

async function coordinatorAt(node: number): Promise<number> {
  const { coordinators } = await cluster!.send(node, FindCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] });
  return coordinators[0]!.nodeId;
}

/** Sends a heartbeat of an unknown member. A working coordinator returns UNKNOWN_MEMBER_ID. */
async function heartbeat(node: number): Promise<string> {
  const request = { groupId: 'g', generationId: 1, memberId: 'nobody', groupInstanceId: null };
  return errorName((await cluster!.send(node, Heartbeat, 4, request)).errorCode);
}

async function areInSync(nodes: number[]): Promise<boolean> {
  const responses = await Promise.all(nodes.map((node) => cluster!.send(node, Metadata, 9, { topics: null })));
  const partitions = responses.flatMap(({ topics }) => topics.flatMap((topic) => topic.partitions));
  return partitions.every(({ isrNodes }) => nodes.every((node) => isrNodes.includes(node)));
}

/**
 * Waits until one of `nodes` coordinates the group and the others could take over. With sessions this short, a slow
 * disk can move the coordinator or shrink the ISR, so every attempt looks both up again.
 */
function workingCoordinator(nodes: number[]): Promise<number> {
  return until(`one of the nodes ${nodes.join(', ')} coordinates the group`, async () => {
    const id = await coordinatorAt(nodes[0]!);
    return nodes.includes(id) && (await heartbeat(id)) === 'UNKNOWN_MEMBER_ID' && (await areInSync(nodes)) && id;
  });
}

it('stops serving a group once another node may be its coordinator', async () => {
  const config = { 'broker.session.timeout.ms': '1500', 'offsets.topic.replication.factor': '3' };
  cluster = await startTestCluster({ nodes: 3, voters: 3, config });
  const node = await workingCoordinator([1, 2, 3]);

  const others = [1, 2, 3].filter((id) => id !== node);
  for (const other of others) cluster.partition(node, other);
  await until('it stops coordinating', async () => (await heartbeat(node)) === 'NOT_COORDINATOR');
  await workingCoordinator(others);
  expect(await heartbeat(node)).toBe('NOT_COORDINATOR');
});
