// Two leaders in turn store a record at the same offset, and only one of them is committed. Then all nodes crash, and
// one returns with an old copy that has the other.
import { afterEach, describe, expect, it } from '@jest/globals';
import type { ClusterNode } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';
import { copyPartitionFiles, damageCopy, type PartitionFiles } from './damaged-copies.js';
import { storedBatches } from './segment-files.js';

let cluster: ProbedCluster;
afterEach(() => cluster.close());

const replica = ({ broker }: ClusterNode) => broker!.components.replicas.mustFind('t', 0);
const batchesAt = ({ disk }: ClusterNode) =>
  storedBatches(disk, 't-0').map(({ bytes }) => Buffer.from(bytes).toString('hex'));
const isr = () => cluster.partitions()[0]!.isr;
const warnings = () => cluster.sim.warnings.join('\n');

async function start() {
  cluster = await ProbedCluster.start({
    'log.flush.offset.checkpoint.interval.ms': undefined,
    // The crash always precedes the next periodic checkpoint.
    'replica.high.watermark.checkpoint.interval.ms': '600000',
  });
  return cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
}

async function until(isMet: () => boolean, stepMs = 10): Promise<void> {
  for (const endMs = cluster.sim.nowMs + 20_000; !isMet() && cluster.sim.nowMs < endMs;) await cluster.sim.run(stepMs);
  expect(isMet()).toBe(true);
}

/** The first node's records reach only the third, and the second's do not reach the third. */
async function startWithBlockedLinks() {
  const [first, second, third] = await start();
  cluster.blockPort([second], [first], 'broker');
  cluster.blockPort([third], [second], 'broker');
  await cluster.sim.run(600); // The fetches that were waiting expire.
  return [first, second, third] as const;
}

async function append(leader: ClusterNode): Promise<void> {
  await until(() => replica(leader).isLeader);
  await cluster.sim.run(100);
  cluster.produce(leader, 0, 100).catch(() => {});
  await cluster.sim.run(100);
}

async function appendAndDie(leader: ClusterNode): Promise<PartitionFiles> {
  await append(leader);
  leader.kill();
  return copyPartitionFiles(leader.disk, 't-0');
}

describe.each(['first', 'last'])('if the restored node starts %s', (order) => {
  async function expectRecovery(restored: ClusterNode, old: PartitionFiles, intact: ClusterNode): Promise<void> {
    await until(() => isr().includes(restored.id) && replica(intact).highWatermark === replica(intact).log.endOffset);
    const committed = batchesAt(intact);
    for (const node of cluster.nodes) node.crash();
    await cluster.sim.settle('the damage', damageCopy(restored.disk, 't-0', 'old', old), 10_000);
    expect(batchesAt(restored)).toHaveLength(committed.length);
    expect(batchesAt(restored)).not.toEqual(committed);

    const late = order === 'last' ? restored : intact;
    await cluster.startNodes(cluster.nodes.filter((node) => node !== late));
    // A node that is later than the session timeout counts as absent.
    await cluster.sim.run(late === intact ? 500 : 4_000);
    await cluster.startNodes([late]);
    await until(() => isr().length === 3);
    expect(cluster.nodes.map(batchesAt)).toEqual([committed, committed, committed]);
    expect(warnings()).not.toMatch(/may be lost|truncating the committed/);
  }

  it('its uncommitted record does not replace one of a later epoch, although a stale replica has it too', async () => {
    const [first, second, third] = await startWithBlockedLinks();
    const old = await appendAndDie(first);
    await append(second);
    await cluster.startNodes([first]);
    third.kill();
    cluster.heal();
    await expectRecovery(first, old, second);
  });

  it('it does not replace one of an earlier epoch, although only one other replica has that', async () => {
    const [first, second, third] = await startWithBlockedLinks();
    // The first leader loses its own record, which it has sent but not yet synced.
    const unsynced = copyPartitionFiles(first.disk, 't-0');
    await appendAndDie(first);
    await cluster.sim.settle('the loss', damageCopy(first.disk, 't-0', 'old', unsynced), 10_000);
    const old = await appendAndDie(second);
    cluster.heal();
    await cluster.startNodes([second]);
    await expectRecovery(second, old, third);
  });
});

it('a crash just after a truncation is not taken for a loss', async () => {
  const [first, second, third] = await start();
  cluster.blockPort([second, third], [first], 'broker');
  await cluster.sim.run(600);
  await appendAndDie(first);
  cluster.heal();
  await until(() => replica(second).isLeader);
  const { length } = batchesAt(second);
  expect(batchesAt(first)).toHaveLength(length + 1);
  first.start();
  await until(() => batchesAt(first).length === length, 1);
  first.kill();
  await cluster.startNodes([first]);
  await until(() => isr().length === 3);
  expect(warnings()).not.toMatch(/missing|lost/);
});

it('a follower acknowledges records of an old epoch only once its checkpoint is written', async () => {
  const [first, second, third] = await startWithBlockedLinks();
  await appendAndDie(first);
  await until(() => replica(second).isLeader);
  second.kill();
  cluster.heal();
  second.disk.fail('open', /watermark-checkpoint/, 'ENOSPC', Infinity);
  await cluster.startNodes([second]);
  await cluster.sim.run(8_000);
  expect({ isr: isr(), batches: batchesAt(second) }).toEqual({ isr: [third.id], batches: batchesAt(third) });
  expect(warnings()).toContain('t-0 cannot be replicated');
  second.disk.heal();
  await until(() => isr().length === 2);
});
