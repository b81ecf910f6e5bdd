import {
  type AssignedPartition,
  type Delivery,
  type DeliveryOrder,
  OwnershipGuard,
  type PartitionDispatcher,
  type StallDetector,
  type SubscriptionOptions,
} from '@trunkline/bus/engine';
import { Lease, type Acquired, type LeaseLoss } from './lease.js';
import { Membership, type MembershipOptions, type PartitionOwner } from './membership.js';
import { type RedisContext, partitionName } from '../context.js';
import { leaseKey } from '../keys.js';
import { PartitionReader } from '../reader.js';
import { Redeliveries, runnableFilter } from './redeliveries.js';

export interface GroupOptions extends MembershipOptions {
  readonly revokeDeadlineMs: number;
  readonly order: DeliveryOrder;
  /** Aborts the signals of a partition's running handlers. */
  readonly abort: ((channel: string, partition: number) => void) | undefined;
  readonly missed: SubscriptionOptions['missed'];
}

/** The partitions that a member of a group reads, each with its lease. */
export class GroupReaders implements PartitionOwner {
  readonly #membership: Membership;
  readonly #redeliveries: Redeliveries;
  readonly #stalls: StallDetector;
  readonly #leases = new Map<string, Lease>();
  readonly #releasing = new Set<Lease>();

  constructor(
    private readonly context: RedisContext,
    private readonly options: GroupOptions,
    private readonly dispatcher: PartitionDispatcher,
    private readonly readers: Map<string, PartitionReader>,
  ) {
    this.#membership = new Membership(context, options, this);
    this.#redeliveries = new Redeliveries(options.group, context.logger);
    this.#stalls = context.heartbeat.stalls;
  }

  get lastError(): string | undefined {
    const { lastError } = this.#membership;
    if (lastError !== undefined) return lastError;
    for (const lease of this.#leases.values()) if (lease.lastError !== undefined) return lease.lastError;
    return undefined;
  }

  async start(): Promise<void> {
    await this.#membership.start();
  }

  /** Stops acquiring partitions, but keeps the current ones. */
  async stop(): Promise<void> {
    await this.#membership.stop();
  }

  /** Commits and releases all partitions. The caller must have drained the dispatcher. */
  async leave(): Promise<void> {
    const { keys, trimmer } = this.context;
    await Promise.all([...this.#leases.values()].map((lease) => lease.release()));
    for (const { assigned } of this.#leases.values()) {
      const { channel, partition } = assigned;
      trimmer.used(keys.partition(channel, partition), this.options.channels.get(channel)!, 0, 0);
    }
    this.#leases.clear();
    await this.#membership.leave();
  }

  mayStart(channel: string, partition: number): boolean {
    return this.#leases.get(partitionName(channel, partition))?.guard.mayStart() === true;
  }

  /** Schedules a commit for a partition. */
  changed({ channel, partition }: AssignedPartition): void {
    this.#leases.get(partitionName(channel, partition))?.changed();
  }

  /**
   * Orders the partitions as busy, idle, being released. The last go first, so a new member rarely waits for a long
   * job.
   */
  held(channel: string): readonly number[] {
    const held = [...this.#leases.values()].filter(({ assigned }) => assigned.channel === channel);
    const rank = (lease: Lease): number => (this.#releasing.has(lease) ? 2 : lease.assigned.busy ? 0 : 1);
    return held.toSorted((left, right) => rank(left) - rank(right)).map(({ assigned }) => assigned.partition);
  }

  /** If the partition cannot be read, this releases it and rejects. */
  async assign(channel: string, partition: number, acquired: Acquired): Promise<void> {
    const { group, channels } = this.options;
    const { keys } = this.context;
    const name = partitionName(channel, partition);
    const assigned = this.dispatcher.assign(channel, partition, acquired.position, acquired.progress);
    const owner = { group, member: this.#membership.member, members: keys.members(channel, group) };
    const guard = new OwnershipGuard(this.#stalls);
    const lease: Lease = new Lease(this.context, keys.partition(channel, partition), owner, acquired, assigned, guard, {
      lost: (cause, hadWork) => {
        if (hadWork) this.#interrupted(assigned, cause);
        assigned.revoke();
        this.#forget(name, lease);
      },
      suspended: () => {
        if (!assigned.busy) return;
        this.#redeliveries.suspended(assigned);
        this.options.abort?.(channel, partition);
      },
      confirmed: () => this.dispatcher.recheck(),
    });
    this.#leases.set(name, lease);
    const config = channels.get(channel)!;
    const canRun = runnableFilter(acquired.progress, this.options.order, this.context.settings.clock.nowMs());
    const firstRunnable = (delivery: Delivery): Delivery | undefined => {
      if (!canRun(delivery)) return undefined;
      lease.suspectOffset = delivery.offset;
      return this.#redeliveries.count(delivery, acquired);
    };
    const onTruncation = { kind: 'stop', stopped: (): void => void lease.abandon() } as const;
    const reader = new PartitionReader(this.context, {
      assigned,
      config,
      cursor: acquired.cursor,
      firstRunnable,
      onTruncation,
      missed: this.options.missed,
    });
    this.readers.set(name, reader);
    try {
      await reader.start();
    } catch (reason) {
      // Without a subscription the reader would miss messages while blocking other members. The next rebalance retries.
      assigned.revoke();
      await lease.release();
      this.#forget(name, lease);
      throw reason;
    }
  }

  async revoke(channel: string, partition: number): Promise<void> {
    const name = partitionName(channel, partition);
    const lease = this.#leases.get(name);
    if (lease === undefined || this.#releasing.has(lease)) return;
    this.#releasing.add(lease);
    this.readers.get(name)?.stop();
    await lease.assigned.release(this.options.revokeDeadlineMs);
    await lease.release();
    this.#releasing.delete(lease);
    this.#forget(name, lease);
  }

  renew(nowMs: number): void {
    for (const lease of this.#leases.values()) lease.renew(nowMs);
  }

  #interrupted(assigned: AssignedPartition, cause: LeaseLoss): void {
    this.#redeliveries.lost(assigned, cause);
    const { group, leaseMs } = this.options;
    const { keys, reads, logger, settings } = this.context;
    const stallMs = this.#stalls.recentStallMs() ?? 0;
    if (cause !== 'taken-over' || leaseMs === undefined || stallMs < leaseMs / 2) return;
    logger.warn(`group ${group}: the event loop was blocked for ${stallMs} ms; use a worker thread, or raise leaseMs`);
    // The message will probably block again, and would otherwise pass between the members indefinitely.
    this.#membership.extendLease(2 * stallMs + settings.leaseMs);
    // This process was slow, and did not crash. If the reset fails, the takeover stays counted.
    const key = leaseKey(keys.partition(assigned.channel, assigned.partition), group);
    reads.command('hdel', [key, 'died']).catch(() => {});
  }

  #forget(name: string, lease: Lease): void {
    if (this.#leases.get(name) !== lease) return;
    this.#leases.delete(name);
    this.readers.get(name)?.stop();
    this.readers.delete(name);
  }
}
