import { cp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type Link, type Network, nodeId } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { ManualClock, SimRandom, type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { settled } from '../../test/server-fixture.js';
import { rejectDuplicateNode } from './duplicate-node.js';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const actives = (): readonly number[] =>
  cluster!.running.filter(({ broker }) => broker.components.metadata.role.isActive).map(({ id }) => id);

/** Stops node `id`, copies its directory, and restarts it. */
async function copyOf(id: number): Promise<void> {
  const { dataDir } = cluster!.node(id);
  await cluster!.stopNode(id);
  await cp(dataDir, join(dirname(dataDir), `twin-${id}`), { recursive: true });
  await cluster!.restart(id);
}

describe.each(['broker,controller', 'controller'])('a copy of a voter’s directory (%s)', (roles) => {
  it('is rejected while the voter runs, and does not vote', async () => {
    const configOf = (node: number): Readonly<Record<string, string>> => (node > 3 ? {} : { 'process.roles': roles });
    cluster = await startTestCluster({ nodes: 4, voters: 3, configOf });
    const leader = await until('a controller is active', () => actives()[0]);
    const [two, three] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
    await copyOf(three);
    // The followers are cut off from the leader, so only the copy could keep it in office.
    cluster.partition(leader, two);
    cluster.partition(leader, three);
    await expect(cluster.startTwin(three)).rejects.toThrow(/node \d is already running at 127\.0\.0\.1:\d+/);
    await until('the old leader resigns', () => actives().length === 1 && actives()[0] !== leader);
  });
});

it('a controller with its own disk is rejected if a running voter has its id', async () => {
  const configOf = (node: number): Readonly<Record<string, string>> =>
    node > 3 ? {} : { 'process.roles': 'controller' };
  cluster = await startTestCluster({ nodes: 4, voters: 3, configOf });
  await expect(cluster.startTwin(3)).rejects.toThrow(/node 3 is already running at 127\.0\.0\.1:\d+/);
  expect(cluster.ended).toEqual([]);
});

describe('rejectDuplicateNode', () => {
  const context = (network: Pick<Network, 'connect'>, clock: ManualClock) => ({
    nodeId: nodeId(1),
    voters: [{ nodeId: nodeId(1), host: '10.0.0.1', port: 9092 }],
    clusterId: 'c',
    directoryId: new SimRandom(1).uuid(),
    listenerName: 'PLAINTEXT',
    network: network as Network,
    clock,
    random: new SimRandom(2),
    crc32c,
  });

  it('returns immediately when the connection is refused', async () => {
    const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
    await rejectDuplicateNode(context({ connect: () => Promise.reject(refused) }, new ManualClock()));
  });

  it.each([
    ['the connection attempt hangs', () => new Promise<Link>(() => {})],
    ['the listener does not respond', async () => SILENT],
  ])('gives up after a second when %s', async (_what, connect) => {
    const clock = new ManualClock();
    let isOver = false;
    const request = rejectDuplicateNode(context({ connect }, clock)).then(() => (isOver = true));
    await settled();
    clock.advance(900);
    await settled();
    expect(isOver).toBe(false);
    clock.advance(100);
    await request;
  });
});

const SILENT: Link = {
  remote: '10.0.0.1:9092',
  pendingBytes: 0,
  open() {},
  write() {},
  pause() {},
  resume() {},
  end() {},
  destroy() {},
};
