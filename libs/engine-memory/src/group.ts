import {
  type GroupMove,
  type Progress,
  type SubscriptionOptions,
  TrunklineError,
  movedPosition,
} from '@trunkline/bus/engine';
import { soon } from '@trunkline/kernel';
import { LeasedChannel } from './leased-channel.js';
import type { MemoryPartition } from './partition.js';

/** A subscription, as seen by its group. */
export interface Member {
  readonly channels: readonly string[];
  readonly options: Pick<SubscriptionOptions, 'isRouted'>;
  /** Reads a partition from an offset. */
  take(partition: MemoryPartition, offset: number): void;
  /** Stops reading and waits for running handlers. Acknowledged messages are committed when it resolves. */
  give(partition: MemoryPartition): Promise<void>;
}

/** A subscription that leases jobs, as seen by its group. */
export interface LeaseMember {
  /** Jobs may have become available. */
  wake(): void;
}

interface PartitionSource {
  partitionsOf(channel: string): readonly MemoryPartition[];
}

/** A consumer group. Either each partition of its channels is assigned to one member, or its members lease jobs. */
export class MemoryGroup {
  readonly #members: Member[] = [];
  readonly #committed = new Map<MemoryPartition, number>();
  readonly #owners = new Map<MemoryPartition, Member>();
  /** Revoked partitions whose handlers are still running. */
  readonly #moving = new Set<MemoryPartition>();
  readonly #leaseMembers: LeaseMember[] = [];
  readonly #leased = new Map<string, LeasedChannel>();
  #isWakeDue = false;
  /** The state after each committed offset, as its last owner left it. */
  readonly progress = new Map<MemoryPartition, Progress>();

  constructor(readonly store: PartitionSource) {}

  get size(): number {
    return this.#members.length + this.#leaseMembers.length;
  }

  /** See `CallRouting.unroutedMembers`. */
  get unroutedMembers(): number {
    return this.#members.filter(({ options }) => options.isRouted !== true).length;
  }

  /** Whether its members own partitions, or did so last. */
  get ownsPartitions(): boolean {
    return this.#committed.size > 0;
  }

  /** The number of messages of a channel that it has not committed. */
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
    return this.#leased.get(partition.channel)?.lag(partition.index) ?? partition.endOffset - this.committed(partition);
  }

  /** The offset at which the group resumes a partition. */
  committed(partition: MemoryPartition): number {
    const offset = this.#leased.get(partition.channel)?.position(partition.index) ?? this.#committed.get(partition);
    return Math.max(offset ?? 0, partition.startOffset);
  }

  /** Whether the group reads or has read a partition. */
  knows(partition: MemoryPartition): boolean {
    return this.#committed.has(partition) || this.#leased.has(partition.channel);
  }

  commit(partition: MemoryPartition, offset: number): void {
    if (offset > (this.#committed.get(partition) ?? 0)) this.#committed.set(partition, offset);
  }

  /** Adds a member. Partitions of other members move later, once their handlers have finished. */
  join(member: Member, from: 'earliest' | 'latest'): void {
    if (this.#leased.size > 0) this.#returnToPartitions();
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

  /** Adds a member that leases, and returns the state of each of its channels. */
  joinWithLeases(member: LeaseMember, { channels, from, order }: SubscriptionOptions): LeasedChannel[] {
    const startOf = ({ startOffset, endOffset }: MemoryPartition): number =>
      from === 'earliest' ? startOffset : endOffset;
    const states = channels.map((channel) => {
      const known = this.#leased.get(channel);
      const state = known ?? new LeasedChannel(this.store.partitionsOf(channel), startOf);
      this.#leased.set(channel, state);
      if (state.isOrdered === (order === 'key')) return state;
      if (known !== undefined && this.size > 0)
        throw new TrunklineError('ENGINE_REFUSED', `${channel}: the running workers do not use order: '${order}'`);
      state.reorder(order === 'key');
      return state;
    });
    this.#leaseMembers.push(member);
    return states;
  }

  /** Removes a member that holds no leases. */
  leaveWithLeases(member: LeaseMember): void {
    const at = this.#leaseMembers.indexOf(member);
    if (at !== -1) this.#leaseMembers.splice(at, 1);
  }

  /** Wakes the members that lease, starting with a different one each time so that they share a light load. */
  wake(): void {
    if (this.#isWakeDue) return;
    this.#isWakeDue = true;
    soon(() => {
      this.#isWakeDue = false;
      for (const member of this.#leaseMembers) member.wake();
      this.#leaseMembers.push(...this.#leaseMembers.splice(0, 1));
    });
  }

  /** See `EngineAdmin.moveGroup`. */
  movePositions({ targets, skipsUnfinished }: GroupMove): boolean {
    if (this.size > 0 || this.#owners.size > 0) return false;
    for (const { channel, partition: index, offset } of targets) {
      const partition = this.store.partitionsOf(channel)[index];
      if (partition === undefined || !(skipsUnfinished || this.#committed.has(partition))) continue;
      const progress = this.progress.get(partition) ?? { finished: [], retries: [] };
      const moved = movedPosition({ position: this.#committed.get(partition) ?? 0, progress }, offset, skipsUnfinished);
      this.#committed.set(partition, moved.position);
      this.progress.set(partition, moved.progress);
    }
    return true;
  }

  /** Drops its position in a channel. It must have no members. */
  forget(channel: string): void {
    this.#leased.delete(channel);
    for (const partition of this.store.partitionsOf(channel)) {
      this.#committed.delete(partition);
      this.progress.delete(partition);
    }
  }

  /** Moves it from partitions to leases, and returns whether that changed anything. */
  migrateToLeases(): boolean {
    if (!this.ownsPartitions) return false;
    if (this.size > 0) throw new TrunklineError('ENGINE_REFUSED', 'a group cannot be migrated while it has members');
    for (const channel of new Set([...this.#committed.keys()].map((partition) => partition.channel))) {
      const startOf = (partition: MemoryPartition): number => this.committed(partition);
      const isFinished = (partition: MemoryPartition, offset: number): boolean =>
        this.progress.get(partition)?.finished.some(({ from, until }) => from <= offset && offset < until) === true;
      this.#leased.set(channel, new LeasedChannel(this.store.partitionsOf(channel), startOf, isFinished));
    }
    this.#committed.clear();
    return true;
  }

  /** Continues from the first unfinished job of each partition, so later ones may be repeated. */
  #returnToPartitions(): void {
    if (this.size > 0)
      throw new TrunklineError(
        'ENGINE_REFUSED',
        'a member cannot own partitions while its group has members that lease',
      );
    for (const channel of this.#leased.keys())
      for (const partition of this.store.partitionsOf(channel))
        this.#committed.set(partition, this.committed(partition));
    this.#leased.clear();
    this.progress.clear();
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
      // The member reports it if messages after the committed offset were dropped.
      member.take(partition, this.#committed.get(partition) ?? partition.startOffset);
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
