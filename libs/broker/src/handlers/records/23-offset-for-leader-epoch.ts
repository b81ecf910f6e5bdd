import { epoch } from '@trunkline/kernel';
import { errorCode, OffsetForLeaderEpoch, type OffsetForLeaderEpochResponse } from '@trunkline/kafka-protocol';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';

interface Dependencies {
  readonly replicas: ReplicaManager;
}

type EpochEnd = OffsetForLeaderEpochResponse['topics'][number]['partitions'][number];

/**
 * OffsetForLeaderEpoch (23), v2 to v4: returns where a leader epoch ended, so that a consumer or follower can find
 * where its log diverges (KIP-101, KIP-279, KIP-320).
 *
 * The current epoch ends at the log end. For an older one, the result is the largest known epoch that is not larger,
 * and the start of the next. An unknown epoch returns -1, -1 without an error. A wrong result makes consumers rewind,
 * so only the log's epoch cache is consulted.
 *
 * `replica_id` is ignored. Followers detect divergence through their fetches (KIP-595), but may use this API too.
 */
export const offsetForLeaderEpoch = handler<typeof OffsetForLeaderEpoch, Dependencies>({
  api: OffsetForLeaderEpoch,
  handle: (request, { replicas }) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map((params) => endOf(replicas, topic, params)),
    })),
  }),
  failed: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition, errorCode: errorCode(error.code) })),
    })),
  }),
});

interface EpochQuery {
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly leaderEpoch: number;
}

function endOf(replicas: ReplicaManager, topic: string, params: EpochQuery): EpochEnd {
  const { partition: index } = params;
  try {
    const partition = replicas.mustFind(topic, index);
    partition.mustLead(params.currentLeaderEpoch);
    const end = partition.log.endOffsetForEpoch(epoch(params.leaderEpoch));
    if (end === undefined) return { partition: index, errorCode: 0 };
    return { partition: index, errorCode: 0, leaderEpoch: end.epoch, endOffset: end.endOffset };
  } catch (reason) {
    return { partition: index, errorCode: errorCode(partitionError(reason).code) };
  }
}
