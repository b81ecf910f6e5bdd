import { asError, sleep } from '@trunkline/kernel';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import { isTransientLookupError } from '../group/commits/committed-offsets.js';
import { GroupMember } from '../group/group-member.js';
import type { GroupOptions } from '../group/group-options.js';
import type { GroupOffset } from '../group/offsets.js';
import { type TopicPartition, nameOfPartition } from '../topic-partition.js';
import type { ConsumerSettings } from './consumer-options.js';
import type { ConsumerPartitions, ConsumerPosition } from './consumer-partitions.js';
import type { PartitionQueue } from './partition-queue.js';

/** Rebalance callbacks of a {@link Consumer}. */
export interface ConsumerListener {
  /** These partitions were assigned. Their records are returned once this resolves, so it can call `seek`. */
  onAssigned?(partitions: readonly TopicPartition[]): void | Promise<void>;
  /**
   * These partitions were revoked and return no more records. Finish and commit them here: other members get them once
   * this resolves, or after `revokeTimeoutMs`.
   */
  onRevoked?(partitions: readonly TopicPartition[]): void | Promise<void>;
  /** These partitions were lost. Other members may already be consuming them, and commits for them are rejected. */
  onLost?(partitions: readonly TopicPartition[]): void;
}

/** Connects a consumer to its group: starts from committed offsets and commits processed ones. */
export class ConsumerMembership {
  readonly member: GroupMember;
  /** The assigned partitions by name, whose positions may still be loading. The token identifies one assignment. */
  readonly #assignedTokens = new Map<string, object>();
  /** The partitions that the listener was given and has not yet been asked to give up. */
  readonly #notified = new Set<string>();
  #committedAtMs: number;
  #isCommitting = false;
  #isClosing = false;

  constructor(
    private readonly cluster: Cluster,
    options: GroupOptions,
    private readonly settings: ConsumerSettings,
    private readonly partitions: ConsumerPartitions,
    private readonly listener: ConsumerListener,
  ) {
    this.#committedAtMs = this.#nowMs();
    this.member = new GroupMember(cluster, options, {
      onAssigned: (given) => this.#assigned(given),
      onRevoked: (revoked) => this.#revoked(revoked),
      onLost: (lost) => this.#lost(lost),
      onFailed: (error) => this.partitions.fail(error),
    });
  }

  /** Commits the given offsets. Default: the processed offsets of all partitions. */
  async commit(offsets: readonly GroupOffset[] = this.#processedOffsets(this.partitions.all)): Promise<void> {
    for (const { topic, partition, offset, leaderEpoch = -1 } of offsets) {
      // Committed records count as processed, or an automatic commit on revocation would move the offset back.
      const queue = this.partitions.find({ topic, partition });
      if (queue === undefined || offset <= queue.processed || offset > queue.position) continue;
      queue.processed = offset;
      queue.processedEpoch = leaderEpoch;
    }
    await this.member.commit(offsets);
    for (const { topic, partition, offset } of offsets) {
      const queue = this.partitions.find({ topic, partition });
      if (queue !== undefined) queue.committed = offset;
    }
  }

  /** Commits processed offsets once the interval has passed. A failed commit is repeated at the next interval. */
  autoCommit(nowMs: number): void {
    const { autoCommitIntervalMs } = this.settings;
    if (autoCommitIntervalMs === 0 || this.#isCommitting || nowMs - this.#committedAtMs < autoCommitIntervalMs) return;
    this.#committedAtMs = nowMs;
    const offsets = this.#processedOffsets(this.partitions.all);
    if (offsets.length === 0) return;
    this.#isCommitting = true;
    void this.#commitQuietly(offsets).finally(() => (this.#isCommitting = false));
  }

  /** Commits processed offsets and leaves the group. */
  async close(deadlineMs: number): Promise<void> {
    this.#isClosing = true;
    await this.member.close(deadlineMs); // The commit happens in onRevoked.
    this.#assignedTokens.clear();
  }

  async #assigned(given: readonly TopicPartition[]): Promise<void> {
    const token = {};
    for (const one of given) this.#assignedTokens.set(nameOfPartition(one), token);
    const isAssigned = (one: TopicPartition): boolean => this.#assignedTokens.get(nameOfPartition(one)) === token;
    const queues = await this.#startPartitions(given, token);
    // Loading positions takes time. The listener is not notified of partitions that were revoked meanwhile.
    const owned = given.filter(isAssigned);
    if (owned.length === 0) return;
    for (const one of owned) this.#notified.add(nameOfPartition(one));
    await this.listener.onAssigned?.(owned);
    for (const queue of queues) {
      if (!isAssigned(queue)) continue;
      queue.isWithheld = false;
      this.partitions.markReady(queue);
    }
  }

  /** Loads positions, retrying while the partitions are still assigned, and starts fetching. */
  async #startPartitions(given: readonly TopicPartition[], token: object): Promise<PartitionQueue[]> {
    const { retryBackoffMaxMs } = this.settings.fetcher;
    for (;;) {
      const owned = given.filter((one) => this.#assignedTokens.get(nameOfPartition(one)) === token);
      if (owned.length === 0 || this.#isClosing) return [];
      try {
        const positions = await this.#positions(owned);
        const still = positions.filter((one) => this.#assignedTokens.get(nameOfPartition(one)) === token);
        return still.map((position) => this.#add(position));
      } catch (reason) {
        const error = KafkaError.from(reason, 'UNREACHABLE', "the group's positions");
        if (!isTransientLookupError(error)) {
          this.partitions.fail(error);
          return [];
        }
        this.cluster.ports.logger.warn("failed to load the group's positions; retrying", { reason: error.message });
        await sleep(this.cluster, retryBackoffMaxMs, this.partitions.signal);
      }
    }
  }

  async #positions(owned: readonly TopicPartition[]): Promise<ConsumerPosition[]> {
    const committed = await this.member.committed(owned);
    const known: ConsumerPosition[] = [];
    const unknown: TopicPartition[] = [];
    for (const [index, one] of owned.entries()) {
      const position = committed[index];
      if (position === undefined) unknown.push(one);
      else known.push(position);
    }
    return [...known, ...(await this.partitions.reset(unknown))];
  }

  #add(position: ConsumerPosition): PartitionQueue {
    this.partitions.remove(position); // The listener may still be handling the revocation of an earlier assignment.
    const queue = this.partitions.add(position, true);
    queue.committed = position.offset;
    return queue;
  }

  async #revoked(revoked: readonly TopicPartition[]): Promise<void> {
    for (const one of revoked) this.#assignedTokens.delete(nameOfPartition(one));
    const queues = revoked.map((one) => this.partitions.find(one)).filter((queue) => queue !== undefined);
    for (const queue of queues) queue.isWithheld = true;
    const notified = this.#takeNotified(revoked);
    try {
      const handling = queues.find((queue) => queue.handling !== undefined)?.handling;
      if (handling !== undefined) {
        await this.#commitRevoked(queues); // The handler may outlast the revocation.
        await handling;
      }
      if (notified.length > 0) await this.listener.onRevoked?.(notified);
      await this.#commitRevoked(queues);
    } finally {
      // A partition that was lost and reassigned meanwhile has a new queue, which must stay.
      for (const queue of queues) if (this.partitions.find(queue) === queue) this.partitions.remove(queue);
    }
  }

  async #commitRevoked(queues: readonly PartitionQueue[]): Promise<void> {
    // After revokeTimeoutMs the group has reassigned them, and the new owners may have committed later offsets.
    const held = new Set(this.member.assigned.map(nameOfPartition));
    const still = queues.filter((queue) => this.partitions.find(queue) === queue && held.has(nameOfPartition(queue)));
    if (this.settings.autoCommitIntervalMs > 0) await this.#commitQuietly(this.#processedOffsets(still));
  }

  #lost(lost: readonly TopicPartition[]): void {
    for (const one of lost) {
      this.#assignedTokens.delete(nameOfPartition(one));
      this.partitions.remove(one);
    }
    const notified = this.#takeNotified(lost);
    if (notified.length > 0) this.listener.onLost?.(notified);
  }

  /** Returns those of the partitions that the listener was given, and marks them as given up. */
  #takeNotified(partitions: readonly TopicPartition[]): TopicPartition[] {
    return partitions.filter((one) => this.#notified.delete(nameOfPartition(one)));
  }

  async #commitQuietly(offsets: readonly GroupOffset[]): Promise<void> {
    try {
      await this.commit(offsets);
    } catch (reason) {
      this.cluster.ports.logger.warn('an automatic commit failed', { reason: asError(reason).message });
    }
  }

  #processedOffsets(queues: readonly PartitionQueue[]): GroupOffset[] {
    return queues
      .filter(({ processed: done, committed }) => done !== committed)
      .map(({ topic, partition, processed: done, processedEpoch }) => ({
        topic,
        partition,
        offset: done,
        leaderEpoch: processedEpoch,
      }));
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }
}
