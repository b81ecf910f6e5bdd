import type { PartitionLog } from '@trunkline/broker-log';
import { isCordoned, type MetadataManager } from '@trunkline/broker-metadata';
import {
  DescribeLogDirs,
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { LogDirectories } from '../../directories/log-directories.js';
import { isOnline, type LogDirectory } from '../../directories/log-directory.js';
import { handler } from '../../server/handler.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly directories: LogDirectories;
}

type Result = DescribeLogDirsResponse['results'][number];
type PartitionResult = Result['topics'][number]['partitions'][number];

const UNKNOWN = -1;

/**
 * DescribeLogDirs (35), v1 to v5: lists the replicas and in-progress copies in this broker's directories, with sizes.
 *
 * Null topics select all topics. Partitions that are not hosted here are omitted. Total and usable bytes are returned
 * from v4. A directory that is offline, or whose size cannot be read, gets KAFKA_STORAGE_ERROR.
 *
 * `offset_lag` is the lag of a copy; for a replica it is 0, as in Kafka. All directories of a cordoned broker are
 * reported as cordoned (KIP-1066).
 */
export const describeLogDirs = handler<typeof DescribeLogDirs, Dependencies>({
  api: DescribeLogDirs,
  async handle({ topics }, { directories, metadata, config }) {
    const described = await Promise.all(directories.all.map((directory) => describe(directories, directory, topics)));
    const cordon = { isCordoned: isCordoned(metadata.image.configs, config.nodeId) };
    const results = described.map((result) => ({ ...result, ...cordon }));
    return { throttleTimeMs: 0, errorCode: 0, results };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code), results: [] }),
});

async function describe(
  directories: LogDirectories,
  directory: LogDirectory,
  request: DescribeLogDirsRequest['topics'],
): Promise<Result> {
  const logDir = directory.path;
  const offline = { errorCode: errorCode('KAFKA_STORAGE_ERROR'), logDir, topics: [] };
  if (!isOnline(directory)) return { ...offline, totalBytes: UNKNOWN, usableBytes: UNKNOWN };
  try {
    const { freeBytes, totalBytes } = await directory.logs.space();
    const topics = topicsIn(directories, directory.logs.logs(), request);
    return { errorCode: 0, logDir, topics, totalBytes, usableBytes: freeBytes };
  } catch (reason) {
    if (!(reason instanceof Error)) throw reason;
    return { ...offline, totalBytes: UNKNOWN, usableBytes: UNKNOWN };
  }
}

function topicsIn(
  directories: LogDirectories,
  logs: Iterable<PartitionLog>,
  request: DescribeLogDirsRequest['topics'],
): Result['topics'] {
  const wanted = request && new Map(request.map(({ topic, partitions }) => [topic, new Set(partitions)]));
  const byTopic = new Map<string, PartitionResult[]>();
  for (const log of logs) {
    const { topic, partition } = log.identity;
    if (wanted !== null && wanted.get(topic)?.has(partition) !== true) continue;
    byTopic.getOrInsert(topic, []).push(partitionOf(directories, log));
  }
  return [...byTopic].map(([name, partitions]) => ({
    name,
    partitions: partitions.toSorted((left, right) => left.partitionIndex - right.partitionIndex),
  }));
}

function partitionOf(directories: LogDirectories, log: PartitionLog): PartitionResult {
  const replica = directories.placed(log.identity);
  const isFutureKey = replica !== undefined && directories.moves.of(replica)?.copy === log;
  return {
    partitionIndex: log.identity.partition,
    partitionSize: log.sizeBytes,
    offsetLag: isFutureKey ? replica.log.endOffset - log.endOffset : 0,
    isFutureKey,
  };
}
