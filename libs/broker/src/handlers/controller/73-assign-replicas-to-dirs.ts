import { nodeId } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { AssignReplicasToDirs, errorCode } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

/** AssignReplicasToDirs (73), v0: a broker reports the directory of its replicas. Each has its own result (KIP-858). */
export const assignReplicasToDirs = handler<typeof AssignReplicasToDirs, Dependencies>({
  api: AssignReplicasToDirs,
  between: 'nodes',
  handle: async ({ brokerId, brokerEpoch, directories }, { metadata }) => {
    const wanted = directories.map(({ id, topics }) => ({
      id,
      topics: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partitionIndex }) => partitionIndex),
      })),
    }));
    const outcomes = await metadata.submit((controller) =>
      controller.assignReplicasToDirs({ brokerId: nodeId(brokerId), brokerEpoch, directories: wanted }),
    );
    const left = [...outcomes];
    const results = directories.map(({ id, topics }) => ({
      id,
      topics: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: left.splice(0, partitions.length).map(({ partitionIndex, error }) => ({
          partitionIndex,
          errorCode: error === undefined ? 0 : errorCode(error.code),
        })),
      })),
    }));
    return { throttleTimeMs: 0, errorCode: 0, directories: results };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code), directories: [] }),
});
