// All nodes stop, and one copy of each partition is damaged. Partition N has its damaged copy on node N + 1.
import { afterEach, describe, expect, it } from '@jest/globals';
import type { ClusterNode } from './cluster/node.js';
import { ProbedCluster } from './cluster/probed-cluster.js';
import { DATA_DIR, segmentPaths, storedBatches } from './segment-files.js';
import { copyPartitionFiles, type Damage, damageCopy, DAMAGES, type PartitionFiles } from './damaged-copies.js';

const INDEXES = [0, 1, 2];
const TEST_MS = 60_000;
const SMALL_SEGMENTS = { 'log.index.interval.bytes': '1', 'log.index.size.max.bytes': '24' };
let cluster: ProbedCluster;
let earlier: PartitionFiles[];
afterEach(() => cluster.close());

const endsAt = ({ broker }: ClusterNode) =>
  INDEXES.map((at) => broker?.components.replicas.partition('t', at)?.log.endOffset);
const recordCountsAt = ({ disk }: ClusterNode) => INDEXES.map((at) => storedBatches(disk, `t-${at}`).length);
const leaders = () => cluster.partitions().map(({ leader }) => leader);
const warnings = () => cluster.sim.warnings.join('\n');

async function start(settings: Record<string, string> = {}): Promise<void> {
  // The recovery point stays behind, as it does for a minute by default.
  cluster = await ProbedCluster.start({ 'log.flush.offset.checkpoint.interval.ms': undefined, ...settings });
  earlier = INDEXES.map((at) => copyPartitionFiles(cluster.nodes[at]!.disk, `t-${at}`));
}

async function stopAll(how: 'a crash' | 'a clean stop'): Promise<void> {
  if (how === 'a crash') for (const node of cluster.nodes) node.crash();
  else await cluster.sim.settle('the shutdown', Promise.all(cluster.nodes.map((node) => node.stop())), 30_000);
}

async function damage(node: ClusterNode, index: number, kind: Damage): Promise<void> {
  await cluster.sim.settle('the damage', damageCopy(node.disk, `t-${index}`, kind, earlier[index]!), 10_000);
}

async function removeSegment({ disk }: ClusterNode, index: number, position: number): Promise<void> {
  const paths = segmentPaths(disk, `t-${index}`);
  expect(paths.length).toBeGreaterThan(position + 1);
  await cluster.sim.settle('the removal', disk.remove(paths[position]!), 1_000);
}

async function untilInSync(): Promise<void> {
  for (let waits = 0; waits < 80 && cluster.partitions().some(({ isr }) => isr.length < 3); waits++)
    await cluster.sim.run(250);
  expect(cluster.partitions().map(({ isr }) => isr.length)).toEqual([3, 3, 3]);
}

describe.each(['a crash', 'a clean stop'] as const)('after %s of all nodes', (how) => {
  it.each(DAMAGES)(
    'a copy that is %s loses no record',
    async (kind) => {
      await start();
      await cluster.longestStallMs(1_000);
      const committed = endsAt(cluster.first);
      await stopAll(how);
      for (const at of INDEXES) await damage(cluster.nodes[at]!, at, kind);
      await cluster.startNodes(cluster.nodes);
      await untilInSync();
      expect(cluster.nodes.map(endsAt)).toEqual([committed, committed, committed]);
      expect(warnings()).not.toContain('may be lost');
    },
    TEST_MS,
  );

  it.each([
    ['oldest', 0],
    ['second', 1],
  ])(
    'a copy without its %s segment is replicated again',
    async (_, position) => {
      await start(SMALL_SEGMENTS);
      await cluster.longestStallMs(3_000);
      const committed = endsAt(cluster.first);
      await stopAll(how);
      for (const at of INDEXES) await removeSegment(cluster.nodes[at]!, at, position);
      await cluster.startNodes(cluster.nodes);
      await untilInSync();
      expect(cluster.nodes.map(recordCountsAt)).toEqual([committed, committed, committed]);
      expect(warnings()).not.toContain('may be lost');
    },
    TEST_MS,
  );

  it(
    'a partition whose copies all lack their oldest segment continues, and the loss is reported',
    async () => {
      await start(SMALL_SEGMENTS);
      await cluster.longestStallMs(3_000);
      const committed = endsAt(cluster.first);
      await stopAll(how);
      for (const node of cluster.nodes) await removeSegment(node, 0, 0);
      await cluster.startNodes(cluster.nodes);
      await untilInSync();
      expect(cluster.nodes.map(endsAt)).toEqual([committed, committed, committed]);
      expect(warnings()).toContain('committed records of 1 partition may be lost');
    },
    TEST_MS,
  );

  it(
    'segments that retention has deleted are not damage',
    async () => {
      await start({ ...SMALL_SEGMENTS, 'log.retention.bytes': '400', 'log.retention.check.interval.ms': '500' });
      await cluster.longestStallMs(3_000);
      await stopAll(how);
      await cluster.startNodes(cluster.nodes);
      await untilInSync();
      expect(cluster.first.broker!.components.replicas.mustFind('t', 0).log.startOffset).toBeGreaterThan(0);
      expect(warnings()).not.toMatch(/missing|lost|replicated again/);
    },
    TEST_MS,
  );

  it(
    'a replica that knows of its loss waits for the only complete one, also through another crash',
    async () => {
      await start();
      const [damaged, stale, complete] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
      stale.kill();
      await cluster.longestStallMs(2_000);
      await cluster.sim.run(6_000);
      const committed = endsAt(complete);
      await stopAll(how);
      await damage(damaged, 0, 'old');
      for (let round = 0; round < 2; round++) {
        for (const node of cluster.nodes) node.crash();
        await cluster.startNodes([damaged, stale]);
        await cluster.sim.run(7_000);
        expect(leaders()[0]).toBe(-1);
      }
      await cluster.startNodes([complete]);
      await untilInSync();
      expect(cluster.nodes.map(endsAt)).toEqual([committed, committed, committed]);
    },
    TEST_MS,
  );

  it(
    'the best log leads if every copy has lost records, and the loss is reported',
    async () => {
      await start();
      const [remaining] = endsAt(cluster.nodes[0]!);
      await cluster.longestStallMs(1_000);
      await cluster.sim.run(6_000);
      await stopAll(how);
      for (const node of cluster.nodes) await damage(node, 0, node.id === 2 ? 'old' : 'missing');
      await cluster.startNodes(cluster.nodes);
      await untilInSync();
      expect(cluster.nodes.map((node) => endsAt(node)[0])).toEqual([remaining, remaining, remaining]);
      expect(warnings()).toContain(`committed records of 1 partition may be lost (t-0 from offset ${remaining})`);
    },
    TEST_MS,
  );

  it(
    'undamaged partitions have leaders as soon as the nodes serve',
    async () => {
      await start();
      await stopAll(how);
      await cluster.startNodes(cluster.nodes);
      await cluster.sim.run(200);
      expect(leaders()).not.toContain(-1);
      expect(warnings()).not.toMatch(/missing|lost/);
    },
    TEST_MS,
  );
});

it(
  'a node that restarts alone without its oldest segment replicates the log again',
  async () => {
    await start(SMALL_SEGMENTS);
    await cluster.longestStallMs(3_000);
    const committed = endsAt(cluster.first);
    await cluster.sim.settle('the shutdown', cluster.first.stop(), 30_000);
    for (const at of INDEXES) await removeSegment(cluster.first, at, 0);
    await cluster.startNodes([cluster.first]);
    await untilInSync();
    expect(recordCountsAt(cluster.first)).toEqual(committed);
  },
  TEST_MS,
);

describe.each(['short', 'missing'] as const)('if one of the two copies of a recent commit is %s', (kind) => {
  it.each([0, 2])(
    'a stale replica with a later epoch does not lead (damaged node at position %i)',
    async (position) => {
      await start();
      const [first, stale, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
      const replica = ({ broker }: ClusterNode) => broker!.components.replicas.mustFind('t', 0);
      // The first leader's last batch reaches only the third node, and the second leader's reaches no other node.
      cluster.blockPort([stale], [first], 'broker');
      cluster.blockPort([third], [stale], 'broker');
      await cluster.sim.run(600); // The fetches that were waiting expire.
      for (const leader of [first, stale]) {
        while (!replica(leader).isLeader) await cluster.sim.run(10);
        await cluster.sim.run(100);
        cluster.produce(leader, 0, 100).catch(() => {});
        await cluster.sim.run(100);
        leader.kill();
      }
      cluster.heal();
      await cluster.startNodes([first]);
      while (replica(third).highWatermark < replica(first).log.endOffset || cluster.partitions()[0]!.isr.length < 2)
        await cluster.sim.run(10);
      const batchesAt = ({ disk }: ClusterNode) => storedBatches(disk, 't-0').map(({ bytes }) => [...bytes]);
      const committed = batchesAt(third);
      expect(batchesAt(stale)).toHaveLength(committed.length);
      expect(batchesAt(stale)).not.toEqual(committed);

      await stopAll('a crash');
      await damage(cluster.nodes[position]!, 0, kind);
      await cluster.startNodes(cluster.nodes);
      await untilInSync();
      expect(cluster.nodes.map(batchesAt)).toEqual([committed, committed, committed]);
      expect(warnings()).not.toContain('may be lost');
    },
    TEST_MS,
  );
});

it.each([
  ['a crash', 0, 1],
  ['a crash', 6_000, 1],
  ['a clean stop', 100, 1],
  ['a clean stop', 100, 60],
] as const)(
  'a last leader that is restored with a diverged tail does not lead (%s %i ms after the last commit)',
  async (how, delayMs, tailLength) => {
    await start();
    const [restored, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const batchesAt = ({ disk }: ClusterNode) => storedBatches(disk, 't-0').map(({ bytes }) => [...bytes]);
    cluster.blockPort([second, third], [restored], 'broker');
    await cluster.sim.run(600); // The fetches that were waiting expire.
    for (let count = 0; count < tailLength; count++) cluster.produce(restored, 0, 100).catch(() => {});
    await cluster.sim.run(100);
    restored.kill();
    earlier[0] = copyPartitionFiles(restored.disk, 't-0');
    cluster.heal();
    await cluster.longestStallMs(3_000);
    await cluster.startNodes([restored]);
    await untilInSync();
    for (const node of [second, third]) {
      await cluster.sim.settle('the shutdown', node.stop(), 30_000);
      await cluster.startNodes([node]);
      await untilInSync();
    }
    await cluster.longestStallMs(400);
    await cluster.sim.run(delayMs);
    const committed = batchesAt(second);
    expect(leaders()[0]).toBe(restored.id);

    if (how === 'a crash') await stopAll(how);
    else for (const node of [third, second, restored]) await cluster.sim.settle('the shutdown', node.stop(), 60_000);
    await damage(restored, 0, 'old');
    if (how === 'a crash')
      await cluster.sim.settle('the removal', restored.disk.remove(`${DATA_DIR}/watermark-checkpoint`), 1_000);
    // In these orders, the leadership does not move to another node.
    await cluster.startNodes([how === 'a crash' ? second : restored, third]);
    await cluster.sim.run(how === 'a crash' ? 0 : 2_000);
    await cluster.startNodes([how === 'a crash' ? restored : second]);
    await untilInSync();
    expect(cluster.nodes.map((node) => batchesAt(node).length)).toEqual(Array(3).fill(committed.length));
    expect(cluster.nodes.map(batchesAt)).toEqual([committed, committed, committed]);
    expect(warnings()).not.toContain('truncating the committed');
  },
  TEST_MS,
);

it(
  'a follower that stops before it learns of the last commit notices an older copy of its log',
  async () => {
    await start();
    const [leader, follower, other] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    other.kill();
    await cluster.sim.run(2_000);
    // A node that has leaderships to hand over would fetch again during its shutdown.
    await cluster.sim.settle('the shutdown', follower.stop(), 30_000);
    await cluster.startNodes([follower]);
    await cluster.longestStallMs(2_000);
    await cluster.sim.run(1_000);
    earlier[0] = copyPartitionFiles(follower.disk, 't-0');
    expect(await cluster.sim.settle('the record', cluster.produce(leader, 0, 1_000), 2_000)).toBe('NONE');
    const committed = endsAt(leader);
    for (const node of [follower, leader]) await cluster.sim.settle('the shutdown', node.stop(), 30_000);
    await damage(follower, 0, 'old');
    await cluster.startNodes([follower, other]);
    await cluster.sim.run(5_000);
    await cluster.startNodes([leader]);
    await untilInSync();
    expect(cluster.nodes.map(endsAt)).toEqual([committed, committed, committed]);
  },
  TEST_MS,
);

it(
  'logs that could not be opened for lack of space are compared once there is space',
  async () => {
    await start();
    await stopAll('a crash');
    for (const { disk } of cluster.nodes) disk.fail('write', /data\/t-0\/|probe/, 'ENOSPC', Infinity);
    await cluster.startNodes(cluster.nodes);
    await cluster.sim.run(3_000);
    expect(leaders()[0]).toBe(-1);
    for (const { disk } of cluster.nodes) disk.heal();
    await untilInSync();
  },
  TEST_MS,
);

describe('if the only intact copy is absent, and the damaged one cannot know of its loss', () => {
  /** Returns the node with the intact copy, which is still stopped, and its batches. */
  async function electWithoutIntactCopy(settings: Record<string, string> = {}) {
    await start(settings);
    const [damaged, stale, complete] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    stale.kill();
    await cluster.longestStallMs(2_000);
    await cluster.sim.run(6_000);
    for (const node of cluster.nodes) node.kill();
    await damage(damaged, 0, 'old');
    await cluster.sim.settle('the removal', damaged.disk.remove(`${DATA_DIR}/watermark-checkpoint`), 1_000);
    await cluster.startNodes([damaged, stale]);
    await cluster.sim.run(4_200);
    const [end] = endsAt(damaged);
    return { complete, lost: storedBatches(complete.disk, 't-0').filter(({ baseOffset }) => baseOffset >= end!) };
  }
  const keptAt = ({ disk }: ClusterNode) =>
    disk.names(DATA_DIR).flatMap((name) => (name.endsWith('-stray') ? storedBatches(disk, name) : []));

  it(
    'the returning node keeps the committed records aside before it truncates them',
    async () => {
      const { complete, lost } = await electWithoutIntactCopy();
      const expected = lost.map(({ bytes }) => [...bytes]);
      await cluster.startNodes([complete]);
      await untilInSync();
      complete.crash();
      expect(expected.length).toBeGreaterThan(0);
      expect(keptAt(complete).map(({ bytes }) => [...bytes])).toEqual(expected);
      expect(warnings()).toMatch(
        /truncating the committed offsets \d+ to \d+ of t-0.* are kept in \/data\/t-0\..*-stray/,
      );
    },
    TEST_MS,
  );

  it(
    'the returning node gets back in sync although it cannot keep them',
    async () => {
      const { complete } = await electWithoutIntactCopy();
      complete.disk.fail('open', /-stray/, 'ENOSPC', Infinity);
      await cluster.startNodes([complete]);
      await untilInSync();
      expect(warnings()).toMatch(/truncating the committed offsets .* could not be kept/);
    },
    TEST_MS,
  );

  it(
    'nothing is kept of a topic that does not sync',
    async () => {
      const { complete, lost } = await electWithoutIntactCopy({ flush: 'os' });
      await cluster.startNodes([complete]);
      await untilInSync();
      expect({ hasLost: lost.length > 0, kept: keptAt(complete) }).toEqual({ hasLost: true, kept: [] });
    },
    TEST_MS,
  );
});
