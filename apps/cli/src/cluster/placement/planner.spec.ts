import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import type { Move, PlannedMove } from '../moves.js';
import { planBalance, planEvacuation } from './planner.js';

const RUNS = { seed: 32, numRuns: 150 };
const range = (length: number) => Array.from({ length }, (_, index) => index);
const nodesIn = (racks: readonly (string | undefined)[]) => racks.map((rack, nodeId) => ({ nodeId, rack }));
const plainNodes = (count: number) => nodesIn(Array(count).fill(undefined));
const spread = (counts: number[]) => Math.max(...counts) - Math.min(...counts);
const copies = (moves: PlannedMove[]) =>
  moves.flatMap(({ from, replicas }) => replicas.filter((id) => !from.includes(id))).length;
const replicaCounts = (partitions: Move[], nodes: number) =>
  range(nodes).map((id) => partitions.filter(({ replicas }) => replicas.includes(id)).length);
const leaderCounts = (partitions: Move[], nodes: number) =>
  range(nodes).map((id) => partitions.filter(({ replicas }) => replicas[0] === id).length);

function applied<T extends Move>(partitions: T[], moves: Move[]): T[] {
  const targets = new Map(moves.map(({ partition, replicas }) => [partition, replicas]));
  return partitions.map((one) => ({ ...one, replicas: targets.get(one.partition) ?? one.replicas }));
}

/** Clusters whose partitions are on the first `used` nodes. Partition numbers are unique across topics. */
function clusters(rack: fc.Arbitrary<string | undefined>, factor?: number) {
  return fc.array(rack, { minLength: 3, maxLength: 7 }).chain((racks) =>
    fc.integer({ min: factor ?? 1, max: racks.length }).chain((used) => {
      const partition = fc.record({
        topic: fc.constantFrom('a', 'b', 'c'),
        replicas: fc.shuffledSubarray(range(used), { minLength: factor ?? 1, maxLength: factor ?? Math.min(used, 4) }),
        minReplicas: fc.integer({ min: 0, max: factor ?? 3 }),
      });
      return fc.array(partition, { maxLength: 40, size: 'max' }).map((all) => ({
        nodes: nodesIn(racks),
        partitions: all.map((one, index) => ({ ...one, partition: index })),
      }));
    }),
  );
}
const withRacks = clusters(fc.constantFrom('x', 'y', 'z', undefined));

describe('planBalance', () => {
  it('raises but never lowers the number of replicas, uses every rack that it can, and then has nothing to do', async () => {
    const property = fc.property(withRacks, ({ nodes, partitions }) => {
      const after = applied(partitions, planBalance(partitions, nodes));
      const racks = new Set(nodes.map(({ rack }) => rack)).size;
      for (const [index, { replicas, minReplicas }] of after.entries()) {
        const factor = Math.max(minReplicas, partitions[index]!.replicas.length);
        expect({
          replicas: replicas.length,
          nodes: new Set(replicas).size,
          racks: new Set(replicas.map((id) => nodes[id]!.rack)).size,
        }).toEqual({ replicas: factor, nodes: factor, racks: Math.min(factor, racks) });
      }
      expect(planBalance(after, nodes)).toEqual([]);
    });
    await fc.assert(property, RUNS);
  });

  it('levels the replicas within each rack', async () => {
    const property = fc.property(withRacks, ({ nodes, partitions }) => {
      const counts = replicaCounts(applied(partitions, planBalance(partitions, nodes)), nodes.length);
      for (const { rack } of nodes) {
        expect(spread(counts.filter((_, id) => nodes[id]!.rack === rack))).toBeLessThanOrEqual(1);
      }
    });
    await fc.assert(property, RUNS);
  });

  it.each([1, 2, 3])('levels replicas and leaders at factor %d, with at most one spare copy a node', async (factor) => {
    const property = fc.property(clusters(fc.constant(undefined), factor), ({ nodes, partitions }) => {
      const moves = planBalance(partitions, nodes);
      expect(spread(leaderCounts(applied(partitions, moves), nodes.length))).toBeLessThanOrEqual(1);
      const share = Math.ceil((partitions.length * factor) / nodes.length);
      const excess = replicaCounts(partitions, nodes.length).reduce((sum, held) => sum + Math.max(0, held - share), 0);
      expect(copies(moves)).toBeLessThanOrEqual(excess + nodes.length);
    });
    await fc.assert(property, RUNS);
  });

  it('gives a new node its share of every topic, and copies nothing else', () => {
    const partitions = range(36).map((partition) => ({
      topic: `t${Math.floor(partition / 12)}`,
      partition,
      replicas: range(3).map((step) => (partition + step) % 3),
    }));
    const moves = planBalance(partitions, plainNodes(4));
    const ofTopic = applied(partitions, moves).filter(({ topic }) => topic === 't2');
    expect({ copies: copies(moves), replicas: replicaCounts(ofTopic, 4), leaders: leaderCounts(ofTopic, 4) }).toEqual({
      copies: 27,
      replicas: [9, 9, 9, 9],
      leaders: [3, 3, 3, 3],
    });
  });

  it('leaves the replicas of other brokers in place, and gives them no more', () => {
    const partitions = range(6).map((partition) => ({ topic: 't', partition, replicas: partition < 2 ? [9, 0] : [0] }));
    const after = applied(partitions, planBalance(partitions, plainNodes(2)));
    expect(after.filter(({ replicas }) => replicas.includes(9)).map(({ partition }) => partition)).toEqual([0, 1]);
    expect(replicaCounts(after, 2)).toEqual([3, 3]);
  });
});

describe('planEvacuation', () => {
  it('replaces exactly the replicas of that node, or fails if a partition has nowhere to go', async () => {
    const property = fc.property(withRacks, ({ nodes, partitions }) => {
      const plan = () => planEvacuation(0, partitions, nodes);
      if (partitions.some(({ replicas }) => replicas.length === nodes.length)) return expect(plan).toThrow('add a');
      const after = applied(partitions, plan());
      expect({ left: replicaCounts(after, 1)[0], copies: copies(plan()) }).toEqual({
        left: 0,
        copies: replicaCounts(partitions, 1)[0],
      });
      expect(after.map(({ replicas }) => new Set(replicas).size)).toEqual(partitions.map((p) => p.replicas.length));
    });
    await fc.assert(property, RUNS);
  });

  it('prefers another rack to a smaller load', () => {
    const partitions = [[0, 1], [3]].map((replicas, partition) => ({ topic: 't', partition, replicas }));
    expect(planEvacuation(0, partitions, nodesIn(['a', 'b', 'b', 'a']))).toEqual([
      { topic: 't', partition: 0, from: [0, 1], replicas: [3, 1] },
    ]);
  });
});
