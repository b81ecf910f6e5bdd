import type { MemoryPartition } from './partition.js';

/** A subscription, as seen by its group. */
export interface Member {
  readonly channels: readonly string[];
  /** Reads a partition from an offset. */
  take(partition: MemoryPartition, offset: number): void;
  /** Stops reading and waits for running handlers. Acknowledged messages are committed when it resolves. */
  give(partition: MemoryPartition): Promise<void>;
}

interface PartitionSource {
  partitionsOf(channel: string): readonly MemoryPartition[];
}

/** A consumer group. Each partition of its channels is assigned to one member. */
export class MemoryGroup {
  readonly #members: Member[] = [];
  readonly #committed = new Map<MemoryPartition, number>();
  readonly #owners = new Map<MemoryPartition, Member>();
  /** Revoked partitions whose handlers are still running. */
  readonly #moving = new Set<MemoryPartition>();

  constructor(readonly store: PartitionSource) {}

  get size(): number {
    return this.#members.length;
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
    const at = this.#members.indexOf(member);
    if (at !== -1) this.#members.splice(at, 1);
    this.#rebalance();
  }

  /** Each partition moves independently, so none waits for another partition's long job. */
  #rebalance(): void {
    const wanted = this.#assignment();
    for (const [partition, owner] of this.#owners) {
      if (wanted.get(partition) !== owner && !this.#moving.has(partition)) void this.#move(partition, owner);
    }
    for (const [partition, member] of wanted) {
      if (this.#owners.has(partition)) continue;
      this.#owners.set(partition, member);
      member.take(partition, this.committed(partition));
    }
  }

  /** The new owner is chosen after the release, because members may change meanwhile. */
  async #move(partition: MemoryPartition, owner: Member): Promise<void> {
    this.#moving.add(partition);
    await owner.give(partition);
    this.#moving.delete(partition);
    this.#owners.delete(partition);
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
