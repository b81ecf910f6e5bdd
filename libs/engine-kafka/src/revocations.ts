import { type PartitionDispatcher, waitAtMost } from '@trunkline/bus/engine';
import { type ReleasePartitions, type TopicPartition, nameOfPartition } from '@trunkline/kafka-client';
import type { Clock } from '@trunkline/kernel';
import type { PartitionReader } from './reader.js';

/** Partitions that are released within this interval cause one rebalance. */
const RELEASE_BATCH_MS = 1_000;

export interface RevocationDependencies {
  readonly clock: Clock;
  readonly dispatcher: Pick<PartitionDispatcher, 'handOver' | 'keep'>;
  readonly reader: Pick<PartitionReader, 'assignedOf'>;
  /** Whether the member reads a partition, and knows that it owns it. */
  readonly isServing: (partition: TopicPartition) => boolean;
  /** Stops reading a partition, and makes its final commit. */
  readonly release: (partition: TopicPartition) => Promise<void>;
}

interface PendingMove {
  readonly partition: TopicPartition;
  readonly releasePartitions: ReleasePartitions;
}

/**
 * The partitions that a group has revoked from a member. The member keeps owning and serving each one until its running
 * handlers have ended.
 */
export class Revocations {
  readonly #pending = new Map<string, PendingMove>();

  constructor(private readonly deps: RevocationDependencies) {}

  /**
   * Hands over revoked partitions. Those that drain quickly are released together, and none waits for a long-running
   * handler of another partition.
   */
  async run(
    partitions: readonly TopicPartition[],
    releasePartitions: ReleasePartitions,
    deadlineMs: number,
  ): Promise<void> {
    const { clock, isServing, release } = this.deps;
    const done: TopicPartition[] = [];
    const revoke = async (partition: TopicPartition): Promise<void> => {
      if (isServing(partition) && !(await this.#handOver({ partition, releasePartitions }, deadlineMs))) return;
      await release(partition);
      done.push(partition);
    };
    const all = Promise.all(partitions.map(revoke));
    while (!(await waitAtMost(clock, RELEASE_BATCH_MS, all))) releasePartitions(done.splice(0));
    await all;
  }

  /**
   * Call this after a rebalance. It cancels the handover of each partition that `isReturned` to this member. Releasing
   * such a partition to the group assigns it to this member again.
   */
  cancelReturned(isReturned: (partition: TopicPartition) => boolean): void {
    for (const [name, { partition, releasePartitions }] of this.#pending) {
      if (!isReturned(partition) || !this.#keep(partition)) continue;
      this.#pending.delete(name);
      releasePartitions([partition]);
    }
  }

  /** Call when the membership is lost. Returns the partitions that were moving and cannot be served again. */
  cancelAll(): readonly TopicPartition[] {
    const moving = [...this.#pending.values()].map(({ partition }) => partition);
    this.#pending.clear();
    return moving.filter((partition) => !this.#keep(partition));
  }

  #keep(partition: TopicPartition): boolean {
    const assigned = this.deps.reader.assignedOf(partition);
    return assigned !== undefined && this.deps.dispatcher.keep(assigned);
  }

  /** Resolves with false if the move was cancelled. */
  async #handOver(move: PendingMove, deadlineMs: number): Promise<boolean> {
    const { dispatcher, reader } = this.deps;
    const name = nameOfPartition(move.partition);
    this.#pending.set(name, move);
    let assigned = reader.assignedOf(move.partition);
    while (assigned !== undefined) {
      await dispatcher.handOver(assigned, deadlineMs);
      if (this.#pending.get(name) !== move) return false;
      // If the reader has rewound meanwhile, the dispatcher has a new assignment of the partition, which must drain
      // too.
      const current = reader.assignedOf(move.partition);
      assigned = current === assigned ? undefined : current;
    }
    this.#pending.delete(name);
    return true;
  }
}
