import { ApiError } from '@trunkline/kernel';
import { errorCode, ListOffsets, type ListOffsetsRequest, type ListOffsetsResponse } from '@trunkline/kafka-protocol';
import { NO_EPOCH, type Partition } from '../../replica/partition.js';
import type { ReplicaManager } from '../../replica/replica-manager.js';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import type { Scheduler } from '../../server/scheduler.js';

interface Dependencies {
  readonly scheduler: Scheduler;
  readonly replicas: ReplicaManager;
}

type TopicRequest = ListOffsetsRequest['topics'][number];
type PartitionRequest = TopicRequest['partitions'][number];
type PartitionResponse = ListOffsetsResponse['topics'][number]['partitions'][number];

/** The meaning of each negative timestamp, and the first version that supports it. */
const SENTINELS = {
  latest: { timestamp: -1n, since: 1 },
  earliest: { timestamp: -2n, since: 1 },
  maxTimestamp: { timestamp: -3n, since: 7 },
  earliestLocal: { timestamp: -4n, since: 8 },
  latestTiered: { timestamp: -5n, since: 9 },
  earliestPendingUpload: { timestamp: -6n, since: 11 },
} as const;
type Sentinel = keyof typeof SENTINELS;

const CONSUMER = -1;
const READ_UNCOMMITTED = 0;
const READ_COMMITTED = 1;
/** From this version on, clients know OFFSET_NOT_AVAILABLE (KIP-207). */
const OFFSET_NOT_AVAILABLE_SINCE = 5;
const LEADER_EPOCH_SINCE = 4;
const NONE = -1;

interface Found {
  readonly timestamp: number;
  readonly offset: number;
  readonly leaderEpoch: number;
}

const NOTHING: Found = { timestamp: NONE, offset: NONE, leaderEpoch: NONE };

/**
 * ListOffsets (2), v1 to v11: returns the offset at a timestamp or at either end of a log.
 *
 * The latest offset is the high watermark, the last stable offset for `read_committed` (v2+), or the log end for a
 * client that is not a consumer. A timestamp returns the first record at or after it, also inside compressed batches,
 * or -1 without an error if there is none. A client with a stale leader epoch is fenced (v4+, KIP-320). A duplicated
 * partition gets one INVALID_REQUEST. A special timestamp that the version lacks gets UNSUPPORTED_VERSION.
 *
 * Tiered storage is not supported: -5 and -6 return -1, -4 returns the log start, and `timeout_ms` (v10+) is ignored.
 */
export const listOffsets = handler<typeof ListOffsets, Dependencies>({
  api: ListOffsets,
  async handle(request, components, { apiVersion }) {
    if (request.isolationLevel !== READ_UNCOMMITTED && request.isolationLevel !== READ_COMMITTED) {
      throw new ApiError('INVALID_REQUEST', `the isolation level must be 0 or 1, got ${request.isolationLevel}`);
    }
    const requested = countOccurrences(request.topics);
    const topics: ListOffsetsResponse['topics'][number][] = [];
    for (const { name, partitions } of request.topics) {
      const results: PartitionResponse[] = [];
      for (const params of partitions) {
        const key = keyOf(name, params);
        const times = requested.get(key);
        if (times === undefined) continue; // A duplicate, which already has its response.
        requested.delete(key);
        results.push(await listOne(params, { name, isDuplicate: times > 1, request, components, apiVersion }));
      }
      if (results.length > 0) topics.push({ name, partitions: results });
    }
    return { throttleTimeMs: 0, topics };
  },
  failed: (request, error) => ({
    throttleTimeMs: 0,
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: errorCode(error.code) })),
    })),
  }),
});

interface RequestScope {
  readonly name: string;
  readonly isDuplicate: boolean;
  readonly request: ListOffsetsRequest;
  readonly components: Dependencies;
  readonly apiVersion: number;
}

async function listOne(params: PartitionRequest, requested: RequestScope): Promise<PartitionResponse> {
  const { partitionIndex } = params;
  const { apiVersion } = requested;
  try {
    if (requested.isDuplicate)
      throw new ApiError('INVALID_REQUEST', `${requested.name}-${partitionIndex} is listed twice`);
    const sentinel = sentinelOf(params.timestamp, apiVersion);
    const partition = requested.components.replicas.mustFind(requested.name, partitionIndex);
    partition.mustLead(params.currentLeaderEpoch);
    const { timestamp, offset, leaderEpoch } = await find(partition, sentinel, Number(params.timestamp), requested);
    const known = apiVersion < LEADER_EPOCH_SINCE ? NO_EPOCH : leaderEpoch;
    return { partitionIndex, errorCode: 0, timestamp, offset, leaderEpoch: known };
  } catch (reason) {
    const { code } = partitionError(reason);
    const old = code === 'OFFSET_NOT_AVAILABLE' && apiVersion < OFFSET_NOT_AVAILABLE_SINCE;
    return { partitionIndex, errorCode: errorCode(old ? 'LEADER_NOT_AVAILABLE' : code) };
  }
}

function sentinelOf(timestamp: bigint, apiVersion: number): Sentinel | undefined {
  if (timestamp >= 0n) return undefined;
  for (const name of Object.keys(SENTINELS) as Sentinel[]) {
    const { timestamp: meant, since } = SENTINELS[name];
    if (timestamp === meant && apiVersion >= since) return name;
  }
  throw new ApiError('UNSUPPORTED_VERSION', `timestamp ${timestamp} is not supported in version ${apiVersion}`);
}

async function find(
  partition: Partition,
  sentinel: Sentinel | undefined,
  timestampMs: number,
  { request: { replicaId, isolationLevel }, components }: RequestScope,
): Promise<Found> {
  const { log } = partition;
  const isConsumer = replicaId === CONSUMER;
  const committed = isolationLevel === READ_COMMITTED ? partition.lastStableOffset : partition.highWatermark;
  const until = isConsumer ? committed : log.endOffset;
  switch (sentinel) {
    case 'earliest':
    case 'earliestLocal':
      return { timestamp: NONE, offset: log.startOffset, leaderEpoch: log.epochForOffset(log.startOffset) ?? NO_EPOCH };
    case 'latestTiered':
    case 'earliestPendingUpload':
      return NOTHING;
    case 'latest':
      if (isConsumer) requireWatermarkInEpoch(partition);
      return { timestamp: NONE, offset: until, leaderEpoch: partition.leaderEpoch };
    case 'maxTimestamp':
    case undefined: {
      // A search may decompress a batch of 64 MiB, so searches do not all finish in one iteration of the event loop.
      const found = await components.scheduler.runLimited(() =>
        sentinel === undefined ? log.offsetForTime(timestampMs, log.endOffset) : log.offsetForMaxTimestamp(),
      );
      if (found !== undefined && found.offset < until) {
        return { timestamp: found.timestampMs, offset: found.offset, leaderEpoch: found.leaderEpoch };
      }
      if (isConsumer && found !== undefined) requireWatermarkInEpoch(partition);
      return NOTHING;
    }
  }
}

/**
 * Until a new leader's watermark reaches the start of its epoch, it could report an offset below an earlier response.
 */
function requireWatermarkInEpoch(partition: Partition): void {
  if (partition.highWatermark < partition.epochStartOffset) {
    const where = `${partition.name}: the high watermark has not reached offset ${partition.epochStartOffset}`;
    throw new ApiError('OFFSET_NOT_AVAILABLE', where);
  }
}

function keyOf(topic: string, { partitionIndex }: PartitionRequest): string {
  return `${partitionIndex} ${topic}`;
}

/** Counts the occurrences of each partition in the request. */
function countOccurrences(topics: readonly TopicRequest[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { name, partitions } of topics) {
    for (const params of partitions) counts.set(keyOf(name, params), (counts.get(keyOf(name, params)) ?? 0) + 1);
  }
  return counts;
}
