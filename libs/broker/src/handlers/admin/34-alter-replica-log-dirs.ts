import { AlterReplicaLogDirs, errorCode, type ErrorName } from '@trunkline/kafka-protocol';
import type { LogDirectories } from '../../directories/log-directories.js';
import { isOnline } from '../../directories/log-directory.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';

interface Dependencies {
  readonly directories: LogDirectories;
  readonly replicas: ReplicaManager;
}

/**
 * AlterReplicaLogDirs (34), v1 and v2: moves replicas between the directories of this broker (KIP-113).
 *
 * Responds once the move has started; DescribeLogDirs shows its progress. Requesting another directory, or the
 * replica's current one, cancels the move. While any directory is offline, the result is KAFKA_STORAGE_ERROR. As in
 * Kafka, a replica that does not exist here yet gets REPLICA_NOT_AVAILABLE, and is later created in that directory.
 */
export const alterReplicaLogDirs = handler<typeof AlterReplicaLogDirs, Dependencies>({
  api: AlterReplicaLogDirs,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle({ dirs }, components) {
    const byTopic = new Map<string, { partitionIndex: number; errorCode: number }[]>();
    for (const { path, topics } of dirs) {
      for (const { name, partitions } of topics) {
        const results = byTopic.getOrInsert(name, []);
        for (const index of partitions) {
          results.push({ partitionIndex: index, errorCode: errorCode(await move(components, path, name, index)) });
        }
      }
    }
    return { throttleTimeMs: 0, results: [...byTopic].map(([topicName, partitions]) => ({ topicName, partitions })) };
  },
  failed: ({ dirs }, error) => ({
    throttleTimeMs: 0,
    results: dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((index) => ({ partitionIndex: index, errorCode: errorCode(error.code) })),
      })),
    ),
  }),
});

async function move(
  { directories, replicas }: Dependencies,
  path: string,
  topic: string,
  partition: number,
): Promise<ErrorName> {
  const to = directories.all.find((directory) => directory.path === path);
  if (to === undefined) return 'LOG_DIR_NOT_FOUND';
  if (!isOnline(to)) return 'KAFKA_STORAGE_ERROR';
  const found = replicas.find(topic, partition);
  if (found === 'UNKNOWN_TOPIC_OR_PARTITION' || found === 'NOT_LEADER_OR_FOLLOWER') {
    directories.prefer({ topic, partition }, path);
    return found === 'NOT_LEADER_OR_FOLLOWER' ? 'REPLICA_NOT_AVAILABLE' : found;
  }
  if (typeof found === 'string') return found;
  return directories.moves.exclusively(() => moveReplica(directories, path, topic, partition));
}

async function moveReplica(
  directories: LogDirectories,
  path: string,
  topic: string,
  partition: number,
): Promise<ErrorName> {
  const replica = directories.placed({ topic, partition });
  if (replica === undefined) return 'NONE'; // There is only one directory.
  if (directories.moves.of(replica)?.to.path === path) return 'NONE';
  await directories.moves.cancel(replica);
  if (replica.at.path === path) return 'NONE';
  const { online, all } = directories;
  const to = online.find((directory) => directory.path === path);
  // The offline directory may already hold a copy, and a new move would create a second one.
  if (to === undefined || online.length < all.length) return 'KAFKA_STORAGE_ERROR';
  if (directories.placed({ topic, partition }) !== replica) return 'REPLICA_NOT_AVAILABLE'; // It was deleted meanwhile.
  await directories.moves.begin(replica, to);
  return 'NONE';
}
