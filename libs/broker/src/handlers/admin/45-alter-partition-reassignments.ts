import type { Clock } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import { AlterPartitionReassignments } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { adminError } from '../admin-error.js';
import { withTimeout } from '../../core/with-timeout.js';
import { CHANGED_MAX, requireAtMost } from './request-size.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';

interface Dependencies {
  readonly clock: Clock;
  readonly metadata: MetadataManager;
}

/**
 * AlterPartitionReassignments (45), v0 and v1: reassigns each partition independently; null replicas cancel a
 * reassignment. Responds once it has started. It completes when all new replicas are in sync (KIP-455).
 */
export const alterPartitionReassignments = handler<typeof AlterPartitionReassignments, Dependencies>({
  api: AlterPartitionReassignments,
  elementHeapBytes: SMALL_ELEMENT_HEAP_BYTES,
  handle: async ({ timeoutMs, allowReplicationFactorChange, topics }, { metadata, clock }) => {
    requireAtMost(
      topics.reduce((sum, { partitions }) => sum + partitions.length, 0),
      CHANGED_MAX,
    );
    const wanted = topics.map(({ name, partitions }) => ({ topic: name, partitions }));
    const work = metadata.submit((controller) =>
      controller.alterReassignments({ allowReplicationFactorChange, topics: wanted }),
    );
    const outcomes = [...(await withTimeout(clock, timeoutMs, work))];
    const responses = topics.map(({ name, partitions }) => ({
      name,
      partitions: outcomes.splice(0, partitions.length).map(({ partitionIndex, error }) => ({
        partitionIndex,
        ...adminError(error),
      })),
    }));
    return { throttleTimeMs: 0, allowReplicationFactorChange, ...adminError(undefined), responses };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, ...adminError(error), responses: [] }),
});
