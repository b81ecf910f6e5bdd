import { asError, type Logger, type Offset, type Timer, type Uuid } from '@trunkline/kernel';
import { finishingGroupOf } from '@trunkline/metadata';
import type { Partition } from '../../replica/partition.js';
import { RateLimitedLog } from '../../core/rate-limited-log.js';
import type { MoveComponents } from './dependencies.js';
import { coordinatorOf } from './group-progress.js';
import { requestMoveStep } from './move-steps.js';

/**
 * Applies retention to the topics of log-based queues, up to the first job that their group has not finished. The
 * regular retention leaves these logs alone. Every replica decides for itself, and deletes nothing without the
 * coordinator's response.
 */
export class UnmovedRetention {
  readonly #log: RateLimitedLog;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(private readonly components: MoveComponents & { readonly logger: Logger }) {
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
    const { topic, topicId } = partitions[0]!;
    const groupId = finishingGroupOf(components.metadata.image, topic);
    const coordinator = groupId === undefined ? undefined : coordinatorOf(groupId, components);
    if (coordinator === undefined) return;
    const { positions } = await requestMoveStep(coordinator, { step: 'retention', topic, topicId }, components);
    for (const { index, log } of partitions) {
      const finishedEnd = (positions[index]?.offset ?? 0) as Offset;
      // A group whose position is past the end restarts at the beginning. A follower that lags catches up first.
      if (finishedEnd <= log.endOffset) await log.applyRetention(components.clock.nowMs(), finishedEnd);
    }
  }
}
