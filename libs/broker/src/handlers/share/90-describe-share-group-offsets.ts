import { ApiError, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import {
  DescribeShareGroupOffsets,
  type DescribeShareGroupOffsetsRequest,
  type DescribeShareGroupOffsetsResponse,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { GroupCoordinator } from '../../groups/group-coordinator.js';
import type { Peers } from '../../peers/peers.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import { requireShareGroups } from '../../share/share-group-settings.js';
import { endOffsetsOf } from '../../share/share-lag.js';
import type { Shares } from '../../share/shares.js';
import { requireGroupId } from '../groups/group-request.js';
import { partitionError } from '../../core/partition-error.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly peers: Peers;
  readonly replicas: ReplicaManager;
  readonly groups: GroupCoordinator;
  readonly shares: Shares;
}

type Requested = DescribeShareGroupOffsetsRequest['groups'][number];
type Described = DescribeShareGroupOffsetsResponse['groups'][number];
type DescribedPartition = Described['topics'][number]['partitions'][number];

/** The partitions that one response describes at most. */
const PARTITIONS_MAX = 100_000;
const NO_OFFSET = { startOffset: -1, leaderEpoch: 0, lag: -1 };

/**
 * DescribeShareGroupOffsets (90), v0 and v1: returns the start offsets of share partitions and (v1) their lag, which is
 * the number of unfinished offsets. Without topics it describes all that have state. A partition without state has -1.
 */
export const describeShareGroupOffsets = handler<typeof DescribeShareGroupOffsets, Dependencies>({
  api: DescribeShareGroupOffsets,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle(request, components) {
    requireShareGroups(components.metadata.image);
    const budget = { partitions: PARTITIONS_MAX };
    const groups: Described[] = [];
    for (const group of request.groups) {
      const failed = (reason: unknown): Described => errorResult(group, partitionError(reason));
      groups.push(await describeGroup(group, components, budget).catch(failed));
    }
    return { throttleTimeMs: 0, groups };
  },
  failed: ({ groups }, error) => ({ throttleTimeMs: 0, groups: groups.map((group) => errorResult(group, error)) }),
});

async function describeGroup(
  { groupId, topics: named }: Requested,
  components: Dependencies,
  budget: { partitions: number },
): Promise<Described> {
  requireGroupId(groupId);
  const { image } = components.metadata;
  const known = components.groups.shardOf(groupId).machine.shareGroups.initializedTopics(groupId);
  const wanted = named ?? known.filter(({ topicId }) => image.topics.byId(topicId) !== undefined);
  const withState = new Map(known.map(({ topicId, partitions }) => [topicId, new Set(partitions)]));
  const topics: Described['topics'][number][] = [];
  for (const { topicName, partitions } of wanted) {
    budget.partitions -= partitions.length;
    if (budget.partitions < 0) throw new ApiError('POLICY_VIOLATION', `describe at most ${PARTITIONS_MAX} partitions`);
    const topicId = image.topics.byName(topicName)?.id ?? ZERO_UUID;
    const stored = partitions.filter((index) => withState.get(topicId)?.has(index));
    const described = await describePartitions(groupId, topicId, stored, components);
    const resultOf = (partitionIndex: number): DescribedPartition =>
      described.get(partitionIndex) ?? { partitionIndex, ...NO_OFFSET, errorCode: 0 };
    topics.push({ topicName, topicId, partitions: partitions.map(resultOf) });
  }
  return { groupId, topics, errorCode: 0 };
}

async function describePartitions(
  groupId: string,
  topicId: Uuid,
  indexes: readonly number[],
  components: Dependencies,
): Promise<ReadonlyMap<number, DescribedPartition>> {
  const distinct = [...new Set(indexes)];
  const { state } = components.shares;
  const states = await Promise.all(
    distinct.map((partition) => state.sendWithRetries({ groupId, topicId, partition }, { kind: 'summarize' })),
  );
  // The end offsets are read after the state, so that the lag is never too small.
  const ends = await endOffsetsOf(components, topicId, distinct);
  return new Map(
    distinct.map((partitionIndex, at): [number, DescribedPartition] => {
      const { startOffset, leaderEpoch, deliveryCompleteCount } = states[at]!;
      const end = ends.get(partitionIndex)!;
      if (startOffset < 0) return [partitionIndex, { partitionIndex, ...NO_OFFSET, errorCode: 0 }];
      if (end instanceof ApiError) return [partitionIndex, { partitionIndex, ...NO_OFFSET, ...errorFields(end) }];
      const lag = Math.max(0, end - startOffset - Math.max(0, deliveryCompleteCount));
      return [partitionIndex, { partitionIndex, startOffset, leaderEpoch, lag, errorCode: 0 }];
    }),
  );
}

function errorResult({ groupId }: Requested, error: ApiError): Described {
  return { groupId, topics: [], ...errorFields(error) };
}
