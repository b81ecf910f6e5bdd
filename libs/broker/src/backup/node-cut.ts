import { ApiError, type Clock, type NodeId, asError, offset } from '@trunkline/kernel';
import type { LoadedImage, PartitionImage, TopicImage } from '@trunkline/broker-metadata';
import { withTimeout } from '../core/with-timeout.js';
import type { Partition } from '../replica/partition.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import { runLimited } from '../replica/run-limited.js';
import type { LogRange } from './ports.js';

export interface LedRange extends LogRange {
  readonly leaderEpoch: number;
}

const FLUSH_CONCURRENCY = 16;
/** Longer than a silent follower stays in the ISR with the default settings. */
const COMMIT_WAIT_MS_MAX = 10_000;

/**
 * The ranges of the logs that one node leads. Appends are synchronous, so ends that are read in one tick include every
 * append on this node that an included one depends on.
 */
export class NodeCut {
  readonly ranges = new Map<Partition, LedRange>();
  readonly timestampMs: number;

  /** Throws if a log is unavailable, because a backup without it would restore it as empty. */
  constructor(
    readonly image: LoadedImage,
    nodeId: NodeId,
    replicas: ReplicaManager,
    private readonly clock: Clock,
  ) {
    this.timestampMs = clock.nowMs();
    for (const topic of image.topics) {
      for (const state of topic.partitions) {
        if (state.leader !== nodeId && image.brokers.get(state.leader)?.fenced === false) continue;
        const partition = replicas.partitionById(topic.id, state.index);
        if (state.leader !== nodeId || partition === undefined || partition.ended !== undefined) {
          throw offline(topic, state);
        }
        partition.mustLead(state.leaderEpoch);
        this.ranges.set(partition, rangeOf(partition));
      }
    }
  }

  /** A backup must not hold records that the cluster could lose, and then write differently at the same offsets. */
  async whenDurable(): Promise<void> {
    await Promise.all([...this.ranges].map(([partition, range]) => this.#whenReplicated(partition, range)));
    await runLimited(
      FLUSH_CONCURRENCY,
      [...this.ranges.keys()].map((partition) => () => flush(partition)),
    );
  }

  async #whenReplicated(partition: Partition, { endOffset }: LedRange): Promise<void> {
    if (!partition.isReplicated || endOffset <= replicatedEnd(partition)) return;
    const commit = new Promise<void>((committed, failed) =>
      partition.awaitCommit(offset(endOffset), { committed, failed }),
    );
    await withTimeout(this.clock, COMMIT_WAIT_MS_MAX, commit).catch((cause: unknown) => {
      const why = `the latest records of ${partition.name} were not replicated: ${asError(cause).message}`;
      throw new ApiError('NOT_ENOUGH_REPLICAS_AFTER_APPEND', why, { cause });
    });
  }
}

function rangeOf(partition: Partition): LedRange {
  const { topic, topicId, index, leaderEpoch, config, log, replication } = partition;
  const { startOffset, sizeBytes } = log;
  const endOffset = replication?.isUnderMinIsr === true ? replicatedEnd(partition) : log.endOffset;
  const segmentBytes = config.segmentBytesMax;
  return { topic, topicId, partition: index, leaderEpoch, startOffset, endOffset, sizeBytes, segmentBytes };
}

/** Below `min.insync.replicas` the watermark cannot reach the records that the previous leader may have committed. */
function replicatedEnd({ highWatermark, epochStartOffset, replication }: Partition): number {
  return replication?.isUnderMinIsr === true ? Math.max(highWatermark, epochStartOffset) : highWatermark;
}

function offline({ name }: TopicImage, { index, replicas }: PartitionImage): ApiError {
  const advice = `start or repair node ${replicas.join(' or ')}, or delete the topic, then run the backup again`;
  return new ApiError('KAFKA_STORAGE_ERROR', `partition ${name}-${index} is offline; ${advice}`);
}

async function flush(partition: Partition): Promise<void> {
  await partition.log.flush().catch((reason: unknown) => {
    if (partition.ended?.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw partition.ended ?? reason;
  });
}
