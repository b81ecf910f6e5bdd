import { nodeId } from '@trunkline/kernel';
import type { IsrOutcome, LeaderRecoveryState, MetadataManager } from '@trunkline/broker-metadata';
import { AlterPartition, type AlterPartitionRequest, type ResponseOf, errorCode } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

type PartitionRequest = AlterPartitionRequest['topics'][number]['partitions'][number];
type PartitionResponse = ResponseOf<typeof AlterPartition>['topics'][number]['partitions'][number];

/**
 * AlterPartition (56), v2 and v3: a leader proposes ISR changes. Each is a compare-and-set on the partition epoch
 * (KIP-497) and, from v3, on the broker epochs of the members (KIP-903). Responds with the partition's state once it is
 * committed.
 */
export const alterPartition = handler<typeof AlterPartition, Dependencies>({
  api: AlterPartition,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  between: 'nodes',
  handle: async ({ brokerId, brokerEpoch, topics }, { metadata }) => {
    const wanted = topics.map(({ topicId, partitions }) => ({ topicId, partitions: partitions.map(proposalOf) }));
    const response = await metadata.submit((controller) =>
      controller.alterPartitions({ brokerId: nodeId(brokerId), brokerEpoch, topics: wanted }),
    );
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      topics: response.topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(buildResponse),
      })),
    };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code), topics: [] }),
});

function proposalOf(partition: PartitionRequest) {
  const { partitionIndex, leaderEpoch, newIsr, newIsrWithEpochs, leaderRecoveryState, partitionEpoch } = partition;
  const plain = newIsr.map((id) => ({ brokerId: id, brokerEpoch: -1n }));
  const members = newIsrWithEpochs.length > 0 ? newIsrWithEpochs : plain;
  return {
    partitionIndex,
    leaderEpoch,
    newIsr: members.map((member) => ({ brokerId: nodeId(member.brokerId), brokerEpoch: member.brokerEpoch })),
    leaderRecoveryState: leaderRecoveryState as LeaderRecoveryState,
    partitionEpoch,
  };
}

function buildResponse({ partitionIndex, error, partition }: IsrOutcome): PartitionResponse {
  return {
    partitionIndex,
    errorCode: error === undefined ? 0 : errorCode(error.code),
    leaderId: partition?.leader ?? -1,
    leaderEpoch: partition?.leaderEpoch ?? -1,
    isr: partition?.isr ?? [],
    leaderRecoveryState: partition?.leaderRecoveryState ?? 0,
    partitionEpoch: partition?.partitionEpoch ?? -1,
  };
}
