import { type SubscriptionOptions, TrunklineError } from '@trunkline/bus/engine';
import { soon } from '@trunkline/kernel';
import type { GroupLeases, MemoryGroup } from '../group.js';
import { LeasedChannel } from './leased-channel.js';
import type { MemoryPartition } from '../partition.js';

/** A subscription that leases jobs, as seen by its group. */
export interface LeaseMember {
  /** Jobs may have become available. */
  wake(): void;
}

/** The state of a group whose members lease jobs. */
export class LeaseGroup implements GroupLeases {
  readonly channels = new Map<string, LeasedChannel>();
  readonly #members: LeaseMember[] = [];
  #isWakeDue = false;

  private constructor(private readonly group: MemoryGroup) {}

  static of(group: MemoryGroup): LeaseGroup {
    return group.leases instanceof LeaseGroup ? group.leases : (group.leases = new LeaseGroup(group));
  }

  get size(): number {
    return this.#members.length;
  }

  /** Adds a member, and returns the state of each of its channels. */
  join(member: LeaseMember, { channels, from, order }: SubscriptionOptions): LeasedChannel[] {
    const startOf = ({ startOffset, endOffset }: MemoryPartition): number =>
      from === 'earliest' ? startOffset : endOffset;
    const states = channels.map((channel) => {
      const known = this.channels.get(channel);
      const state = known ?? new LeasedChannel(this.group.store.partitionsOf(channel), startOf);
      this.channels.set(channel, state);
      if (state.isOrdered === (order === 'key')) return state;
      if (known !== undefined && this.group.size > 0)
        throw new TrunklineError('ENGINE_REFUSED', `${channel}: the running workers do not use order: '${order}'`);
      state.reorder(order === 'key');
      return state;
    });
    this.#members.push(member);
    return states;
  }

  /** Removes a member that holds no leases. */
  leave(member: LeaseMember): void {
    const at = this.#members.indexOf(member);
    if (at !== -1) this.#members.splice(at, 1);
  }

  /** Wakes the members, starting with a different one each time so that they share a light load. */
  wake(): void {
    if (this.#isWakeDue) return;
    this.#isWakeDue = true;
    soon(() => {
      this.#isWakeDue = false;
      for (const member of this.#members) member.wake();
      this.#members.push(...this.#members.splice(0, 1));
    });
  }

  /** Moves the group from partitions to leases, and returns whether that changed anything. */
  migrate(): boolean {
    const { group } = this;
    if (!group.ownsPartitions) return false;
    if (group.size > 0) throw new TrunklineError('ENGINE_REFUSED', 'a group cannot be migrated while it has members');
    const positions = group.takePositions();
    const startOf = (partition: MemoryPartition): number => positions.get(partition) ?? partition.startOffset;
    const isFinished = (partition: MemoryPartition, offset: number): boolean =>
      group.progress.get(partition)?.finished.some(({ from, until }) => from <= offset && offset < until) === true;
    for (const channel of new Set([...positions.keys()].map((partition) => partition.channel)))
      this.channels.set(channel, new LeasedChannel(group.store.partitionsOf(channel), startOf, isFinished));
    return true;
  }
}
