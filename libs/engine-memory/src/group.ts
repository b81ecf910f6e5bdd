import { type GroupMove, type Progress, type SubscriptionOptions, movedPosition } from '@trunkline/bus/engine';
import type { MemoryPartition } from './partition.js';

/** A subscription, as seen by its group. */
export interface Member {
  readonly channels: readonly string[];
  readonly options: Pick<SubscriptionOptions, 'isRouted'>;
  /** Reads a partition from an offset. */
  take(partition: MemoryPartition, offset: number): void;
  /** Resolves with true once the partition's runs have ended and are committed, or with false after `keep`. */
  give(partition: MemoryPartition): Promise<boolean>;
  keep(partition: MemoryPartition): void;
  /** The current state after the committed offset of a partition that the member reads. */
  progressIn(partition: MemoryPartition): Progress | undefined;
}

interface PartitionSource {
  partitionsOf(channel: string): readonly MemoryPartition[];
}

/** A consumer group. Each partition of its channels is assigned to one member. */
export class MemoryGroup {
  readonly #members: Member[] = [];
  /** Members that get no partitions, and have yet to close. */
  readonly #leaving = new Set<Member>();
  readonly #committed = new Map<MemoryPartition, number>();
  readonly #owners = new Map<MemoryPartition, Member>();
  /** Revoked partitions whose handlers are still running. */
  readonly #moving = new Set<MemoryPartition>();
  /** The state after each committed offset, as its last owner left it. */
  readonly progress = new Map<MemoryPartition, Progress>();

  constructor(private readonly store: PartitionSource) {}

  get size(): number {
    return this.#members.length + this.#leaving.size;
  }

  /** See `CallRouting.unroutedMembers`. */
  get unroutedMembers(): number {
    return this.#members.filter(({ options }) => options.isRouted !== true).length;
  }

  /** The number of messages of a channel that it has not finished. */
  lag(channel: string): number {
    return this.store.partitionsOf(channel).reduce((sum, partition) => sum + this.lagIn(partition), 0);
  }

  /** The timestamp of the oldest message that `lag` counts. */
  oldestUnfinished(channel: string): number | undefined {
    const partitions = this.store.partitionsOf(channel);
    const times = partitions.flatMap((partition) => partition.from(this.committed(partition))?.timestampMs ?? []);
    return times.length === 0 ? undefined : Math.min(...times);
  }

  lagIn(partition: MemoryPartition): number {
    const position = this.committed(partition);
    const progress = this.#owners.get(partition)?.progressIn(partition) ?? this.progress.get(partition);
    const ranges = progress?.finished ?? [];
    const listed = ranges.reduce((sum, { from, until }) => sum + Math.max(0, until - Math.max(position, from)), 0);
    return Math.max(0, partition.endOffset - position - Math.max(listed, progress?.summary?.finishedCount ?? 0));
  }

  /** The offset at which the group resumes a partition. */
  committed(partition: MemoryPartition): number {
    return Math.max(this.#committed.get(partition) ?? 0, partition.startOffset);
  }

  /** Whether the group reads or has read a partition. */
  knows(partition: MemoryPartition): boolean {
    return this.#committed.has(partition);
  }

  commit(partition: MemoryPartition, offset: number): void {
    if (offset > (this.#committed.get(partition) ?? 0)) this.#committed.set(partition, offset);
  }

  /** Adds a member. Partitions of other members move later, once their handlers have finished. */
  join(member: Member, from: 'earliest' | 'latest'): void {
    for (const partition of this.#partitionsOf(member)) {
      if (this.#committed.has(partition)) continue;
      this.#committed.set(partition, from === 'earliest' ? partition.startOffset : partition.endOffset);
    }
    this.#members.push(member);
    this.#rebalance();
  }

  /** Removes a member that has stopped reading, and reassigns its partitions. */
  leave(member: Member): void {
    this.handOver(member);
    this.#leaving.delete(member);
  }

  /** Reassigns each partition of a member once its handlers have finished. */
  handOver(member: Member): void {
    const at = this.#members.indexOf(member);
    if (at === -1) return;
    this.#members.splice(at, 1);
    this.#leaving.add(member);
    this.#rebalance();
  }

  /** See `EngineAdmin.moveGroup`. */
  movePositions({ targets, skipsUnfinished, onNoPosition }: GroupMove): boolean {
    if (this.size > 0 || this.#owners.size > 0) return false;
    for (const { channel, partition: index, offset } of targets) {
      const partition = this.store.partitionsOf(channel)[index];
      if (partition === undefined) continue;
      if (!this.#committed.has(partition)) {
        onNoPosition?.({ channel, partition: index, offset });
        if (!skipsUnfinished) continue;
      }
      const progress = this.progress.get(partition) ?? { finished: [], retries: [] };
      const moved = movedPosition({ position: this.#committed.get(partition) ?? 0, progress }, offset, skipsUnfinished);
      this.#committed.set(partition, moved.position);
      this.progress.set(partition, moved.progress);
    }
    return true;
  }

  /** Drops its position in a channel. It must have no members. */
  forget(channel: string): void {
    for (const partition of this.store.partitionsOf(channel)) {
      this.#committed.delete(partition);
      this.progress.delete(partition);
    }
  }

  /** Each partition moves independently, so none waits for another partition's long job. */
  #rebalance(): void {
    const wanted = this.#assignment();
    for (const [partition, owner] of this.#owners) {
      if (wanted.get(partition) !== owner && !this.#moving.has(partition)) void this.#move(partition, owner);
      else if (wanted.get(partition) === owner && this.#moving.has(partition)) owner.keep(partition);
    }
    for (const [partition, member] of wanted) {
      if (this.#owners.has(partition)) continue;
      this.#owners.set(partition, member);
      // The member reports it if messages after the committed offset were dropped.
      member.take(partition, this.#committed.get(partition) ?? partition.startOffset);
    }
  }

  /** The new owner is chosen after the release, because members may change meanwhile. */
  async #move(partition: MemoryPartition, owner: Member): Promise<void> {
    this.#moving.add(partition);
    const isGiven = await owner.give(partition);
    this.#moving.delete(partition);
    if (isGiven) this.#owners.delete(partition);
    this.#rebalance();
  }

  /** Assigns each channel's partitions round-robin to its subscribers, in join order. */
  #assignment(): ReadonlyMap<MemoryPartition, Member> {
    const wanted = new Map<MemoryPartition, Member>();
    for (const channel of new Set(this.#members.flatMap(({ channels }) => channels))) {
      const readers = this.#members.filter(({ channels }) => channels.includes(channel));
      for (const partition of this.store.partitionsOf(channel)) {
        const reader = readers[partition.index % readers.length];
        if (reader !== undefined) wanted.set(partition, reader);
      }
    }
    return wanted;
  }

  #partitionsOf({ channels }: Member): readonly MemoryPartition[] {
    return channels.flatMap((channel) => this.store.partitionsOf(channel));
  }
}
