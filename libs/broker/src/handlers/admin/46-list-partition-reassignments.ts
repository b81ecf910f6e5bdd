import { listReassignments, type MetadataManager } from '@trunkline/broker-metadata';
import { ListPartitionReassignments } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { DESCRIBED_MAX, requireAtMost } from './request-size.js';

interface Dependencies {
  readonly metadata: MetadataManager;
}

/**
 * ListPartitionReassignments (46), v0: lists ongoing reassignments of some or all partitions. Served from this node's
 * metadata image, which includes any change that another broker has acknowledged.
 */
export const listPartitionReassignments = handler<typeof ListPartitionReassignments, Dependencies>({
  api: ListPartitionReassignments,
  handle: ({ topics }, { metadata }) => {
    requireAtMost(topics?.reduce((sum, { partitionIndexes }) => sum + partitionIndexes.length, 0) ?? 0, DESCRIBED_MAX);
    const request = topics?.map(({ name, partitionIndexes }) => ({ topic: name, partitions: partitionIndexes }));
    const byTopic = Map.groupBy(listReassignments(metadata.image.topics, request), ({ topic }) => topic);
    const response = [...byTopic].map(([name, ongoing]) => ({
      name,
      partitions: ongoing.map(({ partition: { index, replicas, addingReplicas, removingReplicas } }) => ({
        partitionIndex: index,
        replicas,
        addingReplicas,
        removingReplicas,
      })),
    }));
    return { throttleTimeMs: 0, ...adminError(undefined), topics: response };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error), topics: [] }),
});
