import type { AssignedPartition, Delivery, PartitionDispatcher } from '@trunkline/bus';
import { Lease, type Taken } from './lease.js';
import { Membership, type MembershipOptions, type PartitionHolder } from './membership.js';
import { type RedisParts, nameOf } from './parts.js';
import { PartitionReader } from './reader.js';
import { Redeliveries } from './redeliveries.js';

/** The partitions that a member of a group reads, each with its lease. */
export class GroupReaders implements PartitionHolder {
  readonly #membership: Membership;
  readonly #redeliveries: Redeliveries;
  readonly #leases = new Map<string, Lease>();
  readonly #giving = new Set<Lease>();

  constructor(
    private readonly parts: RedisParts,
    private readonly options: MembershipOptions & { readonly revokeDeadlineMs: number },
    private readonly dispatcher: PartitionDispatcher,
    private readonly readers: Map<string, PartitionReader>,
  ) {
    this.#membership = new Membership(parts, options, this);
    this.#redeliveries = new Redeliveries(options.group, parts.logger);
  }

  get trouble(): string | undefined {
    const { trouble } = this.#membership;
    if (trouble !== undefined) return trouble;
    for (const lease of this.#leases.values()) if (lease.trouble !== undefined) return lease.trouble;
    return undefined;
  }

  async begin(): Promise<void> {
    await this.#membership.begin();
  }

  /** Takes no partition any more; those it has, it keeps. */
  async stop(): Promise<void> {
    await this.#membership.stop();
  }

  /** Notes what is finished and gives everything back. Whoever calls this has drained the dispatcher. */
  async leave(): Promise<void> {
    const { keys, trimmer } = this.parts;
    await Promise.all([...this.#leases.values()].map((lease) => lease.giveBack()));
    for (const { assigned } of this.#leases.values()) {
      const { channel, partition } = assigned;
      trimmer.used(keys.partition(channel, partition), this.options.channels.get(channel)!, 0, 0);
    }
    this.#leases.clear();
    await this.#membership.leave();
  }

  /** There is something to note of a partition. */
  changed({ channel, partition }: AssignedPartition): void {
    this.#leases.get(nameOf(channel, partition))?.changed();
  }

  /** What goes already stays the last. Before it stands what nobody has to wait for: a job may take long. */
  held(channel: string): readonly number[] {
    const held = [...this.#leases.values()].filter(({ assigned }) => assigned.channel === channel);
    const turn = (lease: Lease): number => (this.#giving.has(lease) ? 2 : lease.assigned.busy ? 0 : 1);
    return held.toSorted((left, right) => turn(left) - turn(right)).map(({ assigned }) => assigned.partition);
  }

  /** Rejects, and leaves the partition free, when it cannot be read. */
  async taken(channel: string, partition: number, taken: Taken): Promise<void> {
    const { group, channels } = this.options;
    const { keys } = this.parts;
    const name = nameOf(channel, partition);
    const assigned = this.dispatcher.assign(channel, partition, taken.position, taken.progress);
    const holder = { group, member: this.#membership.member, members: keys.members(channel, group) };
    const lease = new Lease(this.parts, keys.partition(channel, partition), holder, taken, assigned, (cause) => {
      this.#redeliveries.lost(assigned, cause);
      assigned.revoke();
      this.#forget(name, lease);
    });
    this.#leases.set(name, lease);
    const about = channels.get(channel)!;
    const first = (delivery: Delivery): Delivery => this.#redeliveries.count(delivery, taken);
    const onTruncation = { kind: 'stop', stopped: (): void => void lease.abandon() } as const;
    const reader = new PartitionReader(this.parts, { assigned, about, cursor: taken.cursor, first, onTruncation });
    this.readers.set(name, reader);
    try {
      await reader.begin();
    } catch (reason) {
      // It would hear of nothing, and nobody else could have the partition: it is taken anew.
      assigned.revoke();
      await lease.giveBack();
      this.#forget(name, lease);
      throw reason;
    }
  }

  async give(channel: string, partition: number): Promise<void> {
    const name = nameOf(channel, partition);
    const lease = this.#leases.get(name);
    if (lease === undefined || this.#giving.has(lease)) return;
    this.#giving.add(lease);
    this.readers.get(name)?.stop();
    await lease.assigned.release(this.options.revokeDeadlineMs);
    await lease.giveBack();
    this.#giving.delete(lease);
    this.#forget(name, lease);
  }

  renew(): void {
    for (const lease of this.#leases.values()) void lease.renew();
  }

  #forget(name: string, lease: Lease): void {
    if (this.#leases.get(name) !== lease) return;
    this.#leases.delete(name);
    this.readers.get(name)?.stop();
    this.readers.delete(name);
  }
}
