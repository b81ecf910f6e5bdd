import { afterEach, expect, it } from '@jest/globals';
import { FindCoordinator, Heartbeat, errorName } from '@trunkline/protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/testing';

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

it('stops serving a group once another node may be its coordinator', async () => {
  const config = { 'broker.session.timeout.ms': '1500', 'offsets.topic.replication.factor': '3' };
  cluster = await startTestCluster({ nodes: 3, voters: 3, config });
  const node = await until('the group has a coordinator', async () => {
    const id = await coordinatorAt(1);
    return id > 0 && id;
  });
  await until('it has loaded its groups', async () => (await heartbeat(node)) === 'UNKNOWN_MEMBER_ID');

  const others = [1, 2, 3].filter((id) => id !== node);
  for (const other of others) cluster.partition(node, other);
  await until('it stops coordinating', async () => (await heartbeat(node)) === 'NOT_COORDINATOR');
  const next = await until('another node has taken over', async () => {
    const id = await coordinatorAt(others[0]!);
    return others.includes(id) && id;
  });
  expect(await heartbeat(node)).toBe('NOT_COORDINATOR');
  await until('the new coordinator has loaded its groups', async () => (await heartbeat(next)) === 'UNKNOWN_MEMBER_ID');
});
