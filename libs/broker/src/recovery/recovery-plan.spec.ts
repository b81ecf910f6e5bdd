import { expect, it } from '@jest/globals';
import { type Uuid, nodeId } from '@trunkline/kernel';
import type { MetadataRecord } from '@trunkline/broker-metadata';
import { planRecovery } from './recovery-plan.js';

const topicId = 'AAAAAAAAAAAAAAAAAAAABA' as Uuid;

function partition(partitionId: number, replicas: number[], isr: number[], elr: number[] = []): MetadataRecord {
  return {
    kind: 'partition',
    topicId,
    partitionId,
    replicas: replicas.map(nodeId),
    isr: isr.map(nodeId),
    eligibleLeaderReplicas: elr.map(nodeId),
    lastKnownElr: [],
    removingReplicas: [],
    addingReplicas: [],
    leader: nodeId(isr[0]!),
    leaderRecoveryState: 0,
    leaderEpoch: 5,
    partitionEpoch: 5,
    directories: [],
  };
}

it('lets only the best surviving replicas lead, and reports the partitions that lose records', () => {
  const { records, ...losses } = planRecovery(
    [
      { kind: 'topic', name: 'orders', topicId },
      partition(0, [3, 2, 1], [3, 1]),
      partition(1, [3, 2, 1], [3], [2]),
      partition(2, [3, 4, 1], [3, 4]),
      partition(3, [3, 4], [4]),
    ],
    new Set([nodeId(1), nodeId(2)]),
  );

  expect(losses).toEqual({ completeCount: 2, outOfSync: ['orders-2'], withoutReplica: ['orders-3'] });
  expect(records.filter(({ kind }) => kind === 'partition')).toMatchObject(
    [1, 2, 1, 4].map((id) => ({
      leader: -1,
      isr: [],
      eligibleLeaderReplicas: [id],
      lastKnownElr: [id],
      leaderEpoch: 100_005,
    })),
  );
  expect(records.at(-1)).toMatchObject({ kind: 'producer-ids', nextProducerId: 2n ** 32n });
});
