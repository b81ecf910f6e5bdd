import {
  ApiError,
  asError,
  type Clock,
  type Logger,
  type NodeId,
  type Offset,
  type Timer,
  type Uuid,
  ZERO_UUID,
} from '@trunkline/kernel';
import { finishingGroupOf, type TopicImage } from '@trunkline/broker-metadata';
import { errorName, QUEUE_MOVE_STEPS, QueueMove } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../config/broker-config.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import type { Partition } from '../replica/partition.js';
import { coordinatorOf, firstUnfinishedOffsets, type ProgressComponents } from './group-progress.js';

interface Dependencies extends ProgressComponents {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly logger: Logger;
}

const REQUEST_OPTIONS = { connectionName: 'queue-move', timeoutMs: 10_000 };

/**
 * Applies retention to the topics of log-based queues, up to the first job that their group has not finished. The
 * regular retention leaves these logs alone. Every replica decides for itself, and deletes nothing without the
 * coordinator's response.
 */
export class LogQueueRetention {
  readonly #log: RateLimitedLog;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(private readonly components: Dependencies) {
    this.#log = new RateLimitedLog(components.logger, components.clock, 1);
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    const { clock, config } = this.components;
    if (this.#isClosed) return;
    this.#timer = clock.after(config.integer('log.retention.check.interval.ms'), () => void this.#check());
  }

  async #check(): Promise<void> {
    const byTopic = new Map<Uuid, Partition[]>();
    for (const partition of this.components.replicas.partitions()) {
      const { config, log, topicId } = partition;
      if (config.keepsUnfinished !== true || partition.ended !== undefined || log.endOffset === log.startOffset)
        continue;
      if (byTopic.get(topicId)?.push(partition) === undefined) byTopic.set(topicId, [partition]);
    }
    for (const partitions of byTopic.values()) {
      if (this.#isClosed) return;
      await this.#apply(partitions).catch((reason: unknown) => {
        const problem = `retention of ${partitions[0]!.topic} is postponed: ${asError(reason).message}`;
        if (!this.#isClosed) this.#log.warn(problem);
      });
    }
    this.#schedule();
  }

  async #apply(partitions: readonly Partition[]): Promise<void> {
    const { components } = this;
    const { image } = components.metadata;
    const topic = image.topics.byId(partitions[0]!.topicId);
    const groupId = topic && finishingGroupOf(image, topic.name);
    if (topic === undefined || groupId === undefined) return;
    const coordinator = coordinatorOf(groupId, components);
    if (coordinator === undefined) return;
    const ends = await this.#finishedEnds(coordinator, groupId, topic);
    for (const { index, log } of partitions) {
      const finishedEnd = (ends[index] ?? 0) as Offset;
      // A group whose position is past the end restarts at the beginning. A follower that lags catches up first.
      if (finishedEnd <= log.endOffset) await log.applyRetention(components.clock.nowMs(), finishedEnd);
    }
  }

  async #finishedEnds(coordinator: NodeId, groupId: string, topic: TopicImage): Promise<readonly number[]> {
    const { config, peers } = this.components;
    if (coordinator < 0) throw new ApiError('LEADER_NOT_AVAILABLE', `group ${groupId} has no coordinator`);
    if (coordinator === config.nodeId) return await firstUnfinishedOffsets(groupId, topic, this.components);
    const step = QUEUE_MOVE_STEPS.indexOf('retention');
    const request = { step, topicId: topic.id, attemptId: ZERO_UUID, positions: [] };
    const { errorCode, errorMessage, positions } = await peers.request(
      coordinator,
      QueueMove,
      request,
      REQUEST_OPTIONS,
    );
    if (errorCode !== 0) throw new ApiError(errorName(errorCode), errorMessage ?? '');
    return positions.map(({ offset }) => offset);
  }
}
