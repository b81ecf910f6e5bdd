import { type Uuid, ZERO_UUID } from '@trunkline/kernel';
import {
  AlterReplicaLogDirs,
  type AnyApi,
  DedupeProduce,
  DeleteRecords,
  DescribeLogDirs,
  DescribeProducers,
  Fetch,
  ListOffsets,
  OffsetForLeaderEpoch,
  Produce,
  type RequestOf,
  ShareFetch,
  WriteTxnMarkers,
} from '@trunkline/kafka-protocol';
import type { TopicPartitions } from '../replica/hosted-replicas.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { AnyHandler } from '../server/handler.js';

interface Dependencies {
  readonly replicas: ReplicaManager;
}

/** The partitions whose logs a request uses; null for all. */
type PartitionsOf<Request> = (request: Request) => readonly TopicPartitions[] | null;

function uses<A extends AnyApi>(api: A, partitionsOf: PartitionsOf<RequestOf<A>>): [number, PartitionsOf<unknown>] {
  return [api.key, partitionsOf as PartitionsOf<unknown>];
}

function of(name: string, indexes: readonly number[], topicId: Uuid = ZERO_UUID): TopicPartitions {
  return { name, topicId, indexes };
}

const byPartition = ({ partition }: { readonly partition: number }): number => partition;
const byPartitionIndex = ({ partitionIndex }: { readonly partitionIndex: number }): number => partitionIndex;
const byIndex = ({ index }: { readonly index: number }): number => index;

/** An API that is missing here gets NOT_LEADER_OR_FOLLOWER for a log that is not open yet, and its client retries. */
const PARTITIONS_OF = new Map([
  uses(Produce, ({ topicData }) => topicData.map((one) => of(one.name, one.partitionData.map(byIndex), one.topicId))),
  uses(Fetch, ({ topics }) => topics.map((one) => of(one.topic, one.partitions.map(byPartition), one.topicId))),
  uses(ListOffsets, ({ topics }) => topics.map((one) => of(one.name, one.partitions.map(byPartitionIndex)))),
  uses(DeleteRecords, ({ topics }) => topics.map((one) => of(one.name, one.partitions.map(byPartitionIndex)))),
  uses(OffsetForLeaderEpoch, ({ topics }) => topics.map((one) => of(one.topic, one.partitions.map(byPartition)))),
  uses(DescribeProducers, ({ topics }) => topics.map((one) => of(one.name, one.partitionIndexes))),
  uses(DescribeLogDirs, ({ topics }) => topics && topics.map((one) => of(one.topic, one.partitions))),
  uses(ShareFetch, ({ topics }) => topics.map((one) => of('', one.partitions.map(byPartitionIndex), one.topicId))),
  uses(DedupeProduce, ({ topic, partition }) => [of(topic, [partition])]),
  uses(WriteTxnMarkers, ({ markers }) =>
    markers.flatMap(({ topics }) => topics.map((one) => of(one.name, one.partitionIndexes))),
  ),
  uses(AlterReplicaLogDirs, ({ dirs }) =>
    dirs.flatMap(({ topics }) => topics.map((one) => of(one.name, one.partitions))),
  ),
]);

/** The latest request of each connection that has not started yet, by the connection's `closed` signal. */
const waiting = new WeakMap<AbortSignal, Promise<unknown>>();

/**
 * Makes a handler wait until the logs that its request names are open. Later requests of the connection wait behind it,
 * so that overlapping produces are still appended in the order in which they were sent.
 */
export function afterLogsOpen<Inner>(inner: AnyHandler<Inner>): AnyHandler<Inner & Dependencies> {
  const partitionsOf = PARTITIONS_OF.get(inner.api.key);
  if (partitionsOf === undefined) return inner;
  return {
    ...inner,
    handle(request, components, context) {
      const { replicas } = components;
      const { closed } = context;
      const opening = replicas.unopenedCount === 0 ? undefined : replicas.whenOpen(partitionsOf(request));
      const earlier = waiting.get(closed);
      if (opening === undefined && earlier === undefined) return inner.handle(request, components, context);
      const mayStart = Promise.all([opening, earlier]);
      waiting.set(closed, mayStart);
      return mayStart.then(() => {
        if (waiting.get(closed) === mayStart) waiting.delete(closed);
        return inner.handle(request, components, context);
      });
    },
  };
}
