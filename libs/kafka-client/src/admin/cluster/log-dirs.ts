import { AlterReplicaLogDirs, type Decoded, DescribeLogDirs } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import type { CallOptions } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { BROKER, REPLICA, type TopicPartitionReplica, byTopic, lookup } from '../core/keys.js';
import { noValue, toSafeInteger, toOptionalInteger } from '../core/numbers.js';
import type { Outcomes } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { toNodes } from '../core/routes.js';

export interface LogDirReplica extends TopicPartition {
  readonly sizeBytes: number;
  /** The number of records by which it lags the current log. */
  readonly offsetLag: number;
  /** Whether this is a copy in progress, which becomes current once it has caught up. */
  readonly isFuture: boolean;
}

export interface LogDir {
  readonly path: string;
  /** The reason why the directory is offline, if it is. */
  readonly error: KafkaError | undefined;
  /** The size of the volume. Undefined before Kafka 3.3. */
  readonly totalBytes: number | undefined;
  readonly usableBytes: number | undefined;
  /** Whether the directory accepts no new replicas. Requires Kafka 4.3. */
  readonly isCordoned: boolean;
  readonly replicas: readonly LogDirReplica[];
}

export interface DescribeLogDirsOptions extends CallOptions {
  /** Describes only these partitions. Default: all. */
  readonly partitions?: readonly TopicPartition[];
}

/** A replica to move to another log directory on its broker. */
export interface ReplicaMove extends TopicPartitionReplica {
  /** The directory's absolute path on the broker. */
  readonly path: string;
}

export function describeLogDirs(
  call: AdminCall,
  nodeIds: readonly number[],
  options: DescribeLogDirsOptions,
): Promise<Outcomes<number, readonly LogDir[]>> {
  const topics =
    options.partitions === undefined
      ? null
      : byTopic(options.partitions).map(({ topic, partitions }) => ({
          topic,
          partitions: partitions.map(({ partition }) => partition),
        }));
  return execute<number, readonly LogDir[]>(call, {
    kind: BROKER,
    keys: nodeIds,
    route: toNodes((nodeId) => nodeId),
    request: async ({ target, keys }, tracker) => {
      const [nodeId] = keys as [number];
      const { body } = await call.request(target, DescribeLogDirs, { topics });
      tracker.complete(nodeId, body.errorCode, null, () => {
        // Before version 3, a broker that rejects the whole request returns an empty list of directories.
        return body.results.map((dir) => logDir(nodeId, dir));
      });
    },
  });
}

export function alterReplicaLogDirs(
  call: AdminCall,
  moves: readonly ReplicaMove[],
): Promise<Outcomes<TopicPartitionReplica, void>> {
  const pathOf = lookup(REPLICA, moves, ({ path }) => path);
  return execute<TopicPartitionReplica, void>(call, {
    kind: REPLICA,
    keys: moves.map(({ topic, partition, nodeId }) => ({ topic, partition, nodeId })),
    route: toNodes(({ nodeId }) => nodeId),
    request: async ({ target, keys }, tracker) => {
      const dirs = [...Map.groupBy(keys, pathOf)].map(([path, replicas]) => ({
        path,
        topics: byTopic(replicas).map(({ topic, partitions }) => ({
          name: topic,
          partitions: partitions.map(({ partition }) => partition),
        })),
      }));
      const { nodeId } = keys[0]!;
      const { body } = await call.request(target, AlterReplicaLogDirs, { dirs });
      for (const { topicName, partitions } of body.results) {
        for (const { partitionIndex, errorCode } of partitions) {
          tracker.complete({ topic: topicName, partition: partitionIndex, nodeId }, errorCode, null, noValue);
        }
      }
    },
  });
}

type Dir = Decoded<typeof DescribeLogDirs.response>['results'][number];

function logDir(nodeId: number, dir: Dir): LogDir {
  return {
    path: dir.logDir,
    error: KafkaError.ofCode(dir.errorCode, `broker ${nodeId}, ${dir.logDir}`),
    totalBytes: toOptionalInteger(dir.totalBytes, 'the size of a volume'),
    usableBytes: toOptionalInteger(dir.usableBytes, 'the free space of a volume'),
    isCordoned: dir.isCordoned,
    replicas: dir.topics.flatMap(({ name, partitions }) =>
      partitions.map((reported) => ({
        topic: name,
        partition: reported.partitionIndex,
        sizeBytes: toSafeInteger(reported.partitionSize, 'the size of a replica'),
        offsetLag: toSafeInteger(reported.offsetLag, 'the lag of a replica'),
        isFuture: reported.isFutureKey,
      })),
    ),
  };
}
