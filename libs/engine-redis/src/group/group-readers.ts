import {
  type AssignedPartition,
  type CrashRecord,
  CrashTracker,
  type Deliver,
  LAST_RUN_LEASE_MS,
  NO_CRASH_RECORD,
  OwnershipGuard,
  type PartitionDispatcher,
  type StallDetector,
  type SubscriptionOptions,
  revokedError,
  waitAtMost,
} from '@trunkline/bus/engine';
import { type LogFields, joinConditions } from '@trunkline/kernel';
import { Lease, type Acquired, type LeaseLoss } from './lease.js';
import { Membership, type MembershipOptions, type PartitionOwner } from './membership.js';
import { type RedisContext, partitionName } from '../context.js';
import { PartitionReader } from '../reader.js';

const LOSS_CAUSES: Readonly<Record<LeaseLoss, string>> = {
  'taken-over': 'its lease expired and another member took it over',
  truncated: 'Redis lost data',
};

export interface GroupOptions extends MembershipOptions {
  readonly revokeDeadlineMs: number;
  readonly countsCrashes: boolean;
  readonly deliver: Deliver;
  /** Aborts the signals of a partition's running handlers. */
  readonly abort: ((channel: string, partition: number) => void) | undefined;
  readonly missed: SubscriptionOptions['missed'];
  readonly readBytes: number | undefined;
}

/** The partitions that a member of a group reads, each with its lease. */
export class GroupReaders implements PartitionOwner {
  readonly crashTracker: CrashTracker | undefined;
  readonly #membership: Membership;
  readonly #stalls: StallDetector;
  readonly #leases = new Map<string, Lease>();
  /** Each promise resolves when the partition is released or kept. */
  readonly #releasing = new Map<Lease, Promise<void>>();

  constructor(
    private readonly context: RedisContext,
    private readonly options: GroupOptions,
    private readonly dispatcher: PartitionDispatcher,
    private readonly readers: Map<string, PartitionReader>,
  ) {
    this.#membership = new Membership(context, options, this);
    this.#stalls = context.heartbeat.stalls;
    if (!options.countsCrashes) return;
    const { exclusiveRun, logger } = context;
    exclusiveRun.add(dispatcher);
    this.crashTracker = new CrashTracker({
      processId: this.#membership.member,
      exclusiveRun,
      isTransactional: false,
      deliver: options.deliver,
      logger,
      clock: context.settings.clock,
      commit: (channel, partition) =>
        this.#leases.get(partitionName(channel, partition))?.commitNow() ?? Promise.reject(revokedError()),
    });
  }

  get lastError(): string | undefined {
    const leaseErrors = Array.from(this.#leases.values(), ({ lastError }) => lastError);
    return joinConditions(this.#membership.lastError, leaseErrors);
  }

  async start(): Promise<void> {
    await this.#membership.start();
  }

  /** Stops acquiring partitions, but keeps the current ones. */
  async stop(): Promise<void> {
    await this.#membership.stop();
  }

  /** Releases each partition when its own runs have ended. The dispatcher must start nothing more. */
  async handOver(): Promise<void> {
    await this.stop();
    await Promise.all([this.#membership.deregister(), this.#releaseAll()]);
  }

  /** Commits and releases all partitions. The caller must have closed the dispatcher. */
  async leave(awaitAcks: SubscriptionOptions['awaitAcks']): Promise<void> {
    this.context.exclusiveRun.delete(this.dispatcher);
    const { clock, requestTimeoutMs } = this.context.settings;
    const leases = [...this.#leases.values()];
    const isCommitted = (): boolean => !leases.some(({ hasUncommitted }) => hasUncommitted);
    const released = this.#releaseAll();
    if (awaitAcks === undefined || isCommitted()) await waitAtMost(clock, requestTimeoutMs, released);
    else await awaitAcks(released.then(isCommitted));
    for (const lease of leases) lease.end();
    await this.#membership.leave();
  }

  /** Call when a channel has more partitions. */
  grown(): void {
    this.#membership.wake();
  }

  mayStart(channel: string, partition: number): boolean {
    this.#membership.wake();
    return this.#leases.get(partitionName(channel, partition))?.guard.mayStart() === true;
  }

  /** Schedules a commit for a partition. */
  changed({ channel, partition }: AssignedPartition): void {
    this.#membership.wake();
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

  heldCount(channel: string): number {
    let count = 0;
    this.#leases.forEach(({ assigned }) => (count += Number(assigned.channel === channel)));
    return count;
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
        this.#warn(
          `the lease on ${name} could not be renewed because Redis did not respond; running handlers are aborted`,
        );
        this.options.abort?.(channel, partition);
      },
      failed: () => this.#membership.wake(),
      confirmed: () => this.dispatcher.recheck(),
      crashRecord: () => this.crashTracker?.recordOf(name) ?? NO_CRASH_RECORD,
    });
    this.#leases.set(name, lease);
    this.crashTracker?.assign(name, acquired);
    const config = channels.get(channel)!;
    const onTruncation = { kind: 'stop', stopped: (): void => void lease.abandon() } as const;
    const reader = new PartitionReader(this.context, {
      assigned,
      config,
      cursor: acquired.cursor,
      isGroup: true,
      onTruncation,
      missed: this.options.missed,
      readBytes: this.options.readBytes,
    });
    this.readers.set(name, reader);
    try {
      // One more takeover would dead-letter a message. Its earlier owners may only have been slow, so it gets more time.
      if (this.crashTracker?.hasLastRun(name) === true)
        await lease.extend(Math.max(LAST_RUN_LEASE_MS, this.options.leaseMs ?? 0));
      await reader.start();
    } catch (reason) {
      // Without a subscription the reader would miss messages while blocking other members. The next rebalance retries.
      assigned.revoke();
      await lease.release(this.#untrack(name, lease));
      this.#forget(name, lease);
      throw reason;
    }
  }

  async revoke(channel: string, partition: number, deadlineMs = this.options.revokeDeadlineMs): Promise<void> {
    const name = partitionName(channel, partition);
    const lease = this.#leases.get(name);
    if (lease === undefined || this.#releasing.has(lease)) return;
    const released = this.#release(name, lease, deadlineMs);
    this.#releasing.set(lease, released);
    await released;
  }

  keep(channel: string, partition: number): void {
    const lease = this.#leases.get(partitionName(channel, partition));
    if (lease !== undefined && this.#releasing.has(lease) && this.dispatcher.keep(lease.assigned))
      this.#releasing.delete(lease);
  }

  renew(nowMs: number): void {
    this.#leases.forEach((lease) => lease.renew(nowMs));
  }

  isIdle(): boolean {
    for (const lease of this.#leases.values()) if (!lease.isIdle) return false;
    return this.#releasing.size === 0;
  }

  doubt(nowMs: number): void {
    this.#leases.forEach((lease) => lease.doubt(nowMs));
  }

  async #releaseAll(): Promise<void> {
    // A shutdown has its own deadline.
    for (const { assigned } of this.#leases.values()) void this.revoke(assigned.channel, assigned.partition, Infinity);
    await Promise.all(this.#releasing.values());
  }

  async #release(name: string, lease: Lease, deadlineMs: number): Promise<void> {
    const { keys, trimmer } = this.context;
    const { channel, partition } = lease.assigned;
    if (deadlineMs < Infinity) this.#stopReading(name, lease);
    if (!(await this.dispatcher.handOver(lease.assigned, deadlineMs))) return;
    this.#stopReading(name, lease);
    await lease.release(this.#untrack(name, lease));
    trimmer.used(keys.partition(channel, partition), this.options.channels.get(channel)!, 0, 0);
    this.#releasing.delete(lease);
    this.#forget(name, lease);
  }

  #stopReading(name: string, lease: Lease): void {
    if (this.#leases.get(name) !== lease) return;
    this.readers.get(name)?.stop();
    this.crashTracker?.revoke([name]);
  }

  #interrupted({ channel, partition, position }: AssignedPartition, cause: LeaseLoss): void {
    const name = partitionName(channel, partition);
    this.#warn(`lost ${name}, whose uncommitted messages will be redelivered: ${LOSS_CAUSES[cause]}`, {
      offset: position,
    });
    const { leaseMs } = this.options;
    const stallMs = this.#stalls.recentStallMs() ?? 0;
    if (cause !== 'taken-over' || leaseMs === undefined || stallMs < leaseMs / 2) return;
    this.#warn(`the event loop was blocked for ${stallMs} ms; use a worker thread, or raise leaseMs`);
    // The message will probably block again, and would otherwise pass between the members indefinitely.
    this.#membership.extendLease(2 * stallMs + this.#stalls.timeoutMs);
  }

  #warn(text: string, fields?: LogFields): void {
    this.context.logger.warn(`group ${this.options.group}: ${text}`, fields);
  }

  /** Returns the record for the final commit. The partition may have been lost and acquired again meanwhile. */
  #untrack(name: string, lease: Lease): CrashRecord | undefined {
    if (this.#leases.get(name) !== lease) return undefined;
    this.crashTracker?.revoke([name]);
    return this.crashTracker?.remove(name);
  }

  #forget(name: string, lease: Lease): void {
    if (this.#leases.get(name) !== lease) return;
    this.#untrack(name, lease);
    this.#leases.delete(name);
    this.readers.get(name)?.stop();
    this.readers.delete(name);
    this.#membership.wake();
  }
}
