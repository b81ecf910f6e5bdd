// Which replica leads when crashes have emptied the ISR and the ELR of running brokers.
import { afterEach, expect, it } from '@jest/globals';
import { CONFIG_RESOURCE_TYPES, logLossesOf } from '@trunkline/broker-metadata';
import { ElectLeaders, IncrementalAlterConfigs } from '@trunkline/kafka-protocol';
import type { ClusterNode } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';

/** A new controller waits one session for an absent node, and compares the logs each second. */
const ELECTION_MS = 4_200;

let cluster: ProbedCluster;
afterEach(() => cluster.close());

const replicasOf = ({ broker }: ClusterNode) => [0, 1, 2].map((at) => broker!.components.replicas.partition('t', at)!);
const leaders = () => cluster.partitions().map(({ leader }) => leader);

async function crashAllAndRestart(returning: readonly ClusterNode[]): Promise<void> {
  for (const node of cluster.nodes) node.crash();
  await cluster.startNodes(returning);
  await cluster.sim.run(ELECTION_MS);
}

async function setFlush(value: string): Promise<void> {
  const configs = [{ name: 'trunkline.flush', configOperation: 0, value }];
  const request = { resources: [{ resourceType: 2, resourceName: 't', configs }], validateOnly: false };
  const changing = cluster.nodes[0]!.connect()!.send(IncrementalAlterConfigs, 1, request);
  await cluster.sim.settle('the change', changing, 10_000);
  await cluster.sim.run(200);
}

/** Sets the topic to sync before the controller gives up the absent node, and with it the partitions' leader. */
async function crashAllAndRestartSyncing(returning: readonly ClusterNode[]): Promise<void> {
  for (const node of cluster.nodes) node.crash();
  await cluster.startNodes(returning);
  await setFlush('group-commit');
  await cluster.sim.run(ELECTION_MS);
}

/** Node 1 misses records. Then the others crash, and node 3 does not return. */
async function leaveOneStaleAndOneComplete(settings: Record<string, string>): Promise<void> {
  cluster = await ProbedCluster.start(settings);
  const [stale, complete, lost] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  stale.kill();
  await cluster.longestStallMs(2_000);
  complete.kill();
  lost.crash();
  await cluster.startNodes([stale, complete]);
  await cluster.sim.run(ELECTION_MS);
}

it('two of three replicas that sync serve again after a power failure of all, with every record', async () => {
  cluster = await ProbedCluster.start({ 'min.insync.replicas': undefined, 'default.replication.factor': undefined });
  const committed = cluster.nodes.map((node, at) => replicasOf(node)[at]!.highWatermark);
  await crashAllAndRestart(cluster.nodes.slice(0, 2));
  const replicas = replicasOf(cluster.nodes[0]!);
  expect(replicas.map(({ log }) => log.endOffset)).toEqual(committed);
  expect(cluster.partitions().map(({ leaderRecoveryState }) => leaderRecoveryState)).toEqual([0, 0, 0]);
  expect(await cluster.longestStallMs(1_000)).toBeLessThan(500);
}, 60_000);

it('two of three replicas that do not sync serve again after a power failure of all, with a recorded loss', async () => {
  cluster = await ProbedCluster.start({ flush: 'os' });
  await cluster.sim.run(6_000);
  await crashAllAndRestart(cluster.nodes.slice(0, 2));
  const { configs } = cluster.nodes[0]!.broker!.components.metadata.image;
  const losses = [0, 1, 2].map((at) => logLossesOf(configs.of(CONFIG_RESOURCE_TYPES.topic, 't'), at).length);
  expect(losses).toEqual([1, 1, 1]);
  expect(await cluster.longestStallMs(1_000)).toBeLessThan(500);
  const reports = cluster.sim.warnings.filter((line) => /missing|lost|torn/.test(line));
  expect([1, 2]).toContain(reports.length); // At most one line per node
  for (const line of reports) expect(line).toContain('which a flush mode without syncs allows');
}, 60_000);

it('replicas with a minimum of 1 wait for the third, which may have more', async () => {
  cluster = await ProbedCluster.start({ 'min.insync.replicas': '1' });
  await crashAllAndRestart(cluster.nodes.slice(0, 2));
  expect(leaders()).toEqual([-1, -1, -1]);
  const messages = cluster.nodes[0]!.broker!.problems().map(({ message }) => message);
  expect(messages).toContainEqual(expect.stringMatching(/no leader.*broker 3.*: t-0, t-1, t-2$/));
}, 60_000);

it('replicas that did not sync before the crash keep waiting if the topic is then set to sync', async () => {
  cluster = await ProbedCluster.start({ flush: 'os' });
  await crashAllAndRestartSyncing(cluster.nodes.slice(0, 2));
  expect(replicasOf(cluster.nodes[0]!)[0]!.config.flush).toBe('group-commit');
  expect(leaders()).toEqual([-1, -1, -1]);
}, 60_000);

it('replicas that did not sync before the crash keep waiting if their brokers restart with syncs', async () => {
  cluster = await ProbedCluster.start({ flush: 'os' });
  cluster.config.flush = 'group-commit';
  await crashAllAndRestart(cluster.nodes.slice(0, 2));
  expect(replicasOf(cluster.nodes[0]!)[0]!.config.flush).toBe('group-commit');
  expect(leaders()).toEqual([-1, -1, -1]);
}, 60_000);

it('replicas that did not sync keep waiting through a second crash, and count again once they are in sync', async () => {
  cluster = await ProbedCluster.start();
  const survivors = cluster.nodes.slice(0, 2);
  await setFlush('os');
  await crashAllAndRestartSyncing(survivors);
  for (const node of survivors) node.crash();
  await cluster.startNodes(survivors);
  await cluster.sim.run(ELECTION_MS);
  expect(leaders()).toEqual([-1, -1, -1]);

  await cluster.startNodes(cluster.nodes.slice(2));
  for (let waits = 0; waits < 60 && cluster.partitions().some(({ isr }) => isr.length < 3); waits++)
    await cluster.sim.run(250);
  await cluster.sim.run(250);
  await crashAllAndRestart(survivors);
  expect(leaders()).not.toContain(-1);
}, 60_000);

it('replicas that cannot record that they stop syncing keep syncing, and lose nothing', async () => {
  cluster = await ProbedCluster.start();
  for (const { disk } of cluster.nodes) disk.fail('open', /\.unsynced/, 'ENOSPC', Infinity);
  await setFlush('os');
  await cluster.longestStallMs(1_000);
  const committed = cluster.nodes.map((node, at) => replicasOf(node)[at]!.highWatermark);
  for (const node of cluster.nodes) node.crash();
  await cluster.startNodes(cluster.nodes.slice(0, 2));
  await cluster.sim.run(ELECTION_MS);
  await setFlush('group-commit');
  // Their disks now look like those of replicas that have always synced.
  await crashAllAndRestart(cluster.nodes.slice(0, 2));
  expect(leaders()).not.toContain(-1);
  expect(replicasOf(cluster.nodes[0]!).map(({ log }) => log.endOffset)).toEqual(committed);
}, 60_000);

it('replicas stop syncing as soon as they can record it', async () => {
  cluster = await ProbedCluster.start();
  const { disk } = cluster.first;
  const modes = () => [cluster.first, cluster.second].map((node) => replicasOf(node)[0]!.config.flush);
  disk.fail('rename', /\.unsynced/, 'ENOSPC', Infinity);
  await setFlush('os');
  expect(modes()).toEqual(['group-commit', 'os']);
  disk.heal();
  await cluster.sim.run(1_500);
  expect(modes()).toEqual(['os', 'os']);
}, 60_000);

it('a replica that missed records is not elected, although it comes first', async () => {
  await leaveOneStaleAndOneComplete({});
  expect(leaders()).toEqual([2, 2, 2]);
}, 60_000);

it('an operator’s unclean election chooses the longest log', async () => {
  await leaveOneStaleAndOneComplete({ 'min.insync.replicas': '1' });
  expect(leaders()).toEqual([-1, -1, -1]);
  const request = { electionType: 1, topicPartitions: [{ topic: 't', partitions: [0, 1, 2] }], timeoutMs: 5_000 };
  await cluster.sim.settle('the election', cluster.nodes[0]!.connect()!.send(ElectLeaders, 2, request), 10_000);
  expect(leaders()).toEqual([2, 2, 2]);
}, 60_000);
