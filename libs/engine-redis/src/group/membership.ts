import { randomUUID } from 'node:crypto';
import { fnv1a, waitAtMost } from '@trunkline/bus/engine';
import { type Timer, asError, ExponentialBackoff, sleep, alignedClock } from '@trunkline/kernel';
import { ROUTED_MARK } from '../calls/routed-members.js';
import type { ChannelConfig } from '../channel-config.js';
import { type Acquired, acquire } from './lease.js';
import type { BatchItem } from '../connection/batched-script.js';
import { RETRY_BACKOFF } from '../connection/client.js';
import type { RedisContext } from '../context.js';
import { JOIN, MEMBERS } from '../scripts.js';
import { PROCESS_SEPARATOR, listMembers, processOf } from './member-list.js';
import type { HeartbeatListener } from './process-heartbeat.js';
import { RenewalSchedule } from './renewal-schedule.js';
import { shareOf } from './share.js';

/** How often a channel is rebalanced while this member does not have its share, or another one is about to expire. */
const REBALANCE_INTERVAL_MS = 1_000;

export interface MembershipOptions {
  readonly group: string;
  readonly from: 'earliest' | 'latest';
  readonly channels: ReadonlyMap<string, ChannelConfig>;
  readonly isRouted: boolean;
  /** See `SubscriptionOptions`. */
  readonly noPosition?: ((channel: string, partition: number) => void) | undefined;
  /** See `partitionLeaseMs`. */
  readonly leaseMs: number | undefined;
}

/** Reads and releases the partitions that a membership acquires. */
export interface PartitionOwner {
  /** The owned partitions of a channel, including those being released. The last ones are revoked first. */
  held(channel: string): readonly number[];
  heldCount(channel: string): number;
  /** Starts reading a partition whose lease was just acquired. */
  assign(channel: string, partition: number, acquired: Acquired): Promise<void>;
  /** Waits for the partition's running handlers, then releases it. */
  revoke(channel: string, partition: number): Promise<void>;
  /** Cancels a `revoke`, if that is still possible. */
  keep(channel: string, partition: number): void;
  /** Renews all leases. */
  renew(nowMs: number): void;
  /** Whether no partition has anything to run, commit or release. */
  isIdle(): boolean;
  /** Starts nothing until the leases are renewed again. */
  doubt(nowMs: number): void;
}

/** What the last rebalance of a channel was based on, and its result. */
interface Assignment {
  readonly members: ReadonlySet<string>;
  readonly partitions: number;
  readonly share: number;
  /** The processes of the other members. */
  readonly peers: readonly string[];
  /** Whether every member would notice the crash of a resting one. */
  readonly allowsRest: boolean;
}

/**
 * A group member. There is no assignor: each member computes its share from the number of live members. A member with
 * too many partitions releases some once their handlers finish, and one with too few acquires free ones. Joins and
 * leaves are announced by pub/sub; a crashed member expires with its lease. A blocked member keeps its presence
 * subscription, and with that its partitions for `leaseMs`. An idle member rests; see `RenewalSchedule`.
 */
export class Membership {
  readonly member: string;
  readonly #balancing = new Map<string, Promise<void>>();
  readonly #pending = new Set<string>();
  readonly #assignments = new Map<string, Assignment>();
  /** The channels whose members had changed at the last heartbeat, or were about to expire. */
  readonly #changing = new Set<string>();
  #unlisten: (() => void)[] = [];
  /** By channel, the time on the monotonic clock before which expired leases stay with their owners. */
  readonly #graceUntilMs = new Map<string, number>();
  #connectedMs: number;
  #endPresence: (() => void) | undefined;
  readonly #schedule: RenewalSchedule;
  #rebalanceTimer: Timer | undefined;
  #isStopped = false;
  #lastError: string | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly options: MembershipOptions,
    private readonly owner: PartitionOwner,
  ) {
    const { heartbeat } = context;
    const prefix = canRest(context, options) ? heartbeat.process.id + PROCESS_SEPARATOR : '';
    this.member = prefix + randomUUID() + (options.isRouted ? ROUTED_MARK : '');
    this.#connectedMs = options.leaseMs ?? 0;
    const renewals = [...options.channels.keys()].map((channel) => this.#renewal(channel));
    this.#schedule = new RenewalSchedule(heartbeat, {
      isSettled: () => this.#isSettled(),
      endRest: (nowMs) => owner.doubt(nowMs),
      renew: (nowMs, isResting) => {
        owner.renew(nowMs);
        const batch = isResting ? heartbeat.restingMembers : heartbeat.members;
        if (!this.#isStopped) for (const renewal of renewals) batch.add(renewal);
      },
    });
  }

  get lastError(): string | undefined {
    return this.#lastError;
  }

  /**
   * Resolves when the group exists in every partition and this member has acquired the free part of its share. A start
   * must not wait out an outage, so after `requestTimeoutMs` the acquisition continues in the background.
   */
  async start(): Promise<void> {
    const { group, from, channels } = this.options;
    const { keys, reads, notifications, heartbeat, settings } = this.context;
    const joining = [...channels].flatMap(([channel, { partitions }]) =>
      Array.from({ length: partitions }, async (_, partition) => {
        const { log, end, groups } = keys.partition(channel, partition);
        const isNew = Number(await reads.run(JOIN, [log, end, groups], [group, from])) === 1;
        if (isNew) this.options.noPosition?.(channel, partition);
      }),
    );
    let hasJoined = false;
    const listening = [...channels.keys()].map(async (channel) => {
      // A partition that is acquired before its group exists would be read from its start, whatever `from` is.
      const rebalance = (): void => void (hasJoined && this.#balance(channel));
      const unlisten = await notifications.listen(keys.members(channel, group), rebalance);
      if (this.#isStopped) unlisten();
      else this.#unlisten.push(unlisten);
    });
    await Promise.all([...joining, ...listening, this.#startPresence()]);
    if (this.#isStopped) return;
    hasJoined = true;
    this.#schedule.start();
    if (processOf(this.member) !== undefined) this.#unlisten.push(heartbeat.process.listen(this.#heartbeatListener()));
    const balanced = Promise.all([...channels.keys()].map((channel) => this.#balance(channel)));
    await waitAtMost(settings.clock, settings.requestTimeoutMs, balanced);
  }

  /** Call before a message starts, and when the partitions or a lease have changed. */
  wake(): void {
    this.#schedule.wake();
  }

  /** Raises `leaseMs` for the partitions that this member acquires from now on. */
  extendLease(leaseMs: number): void {
    this.#connectedMs = Math.max(this.#connectedMs, leaseMs);
  }

  /** Stops acquiring partitions. The current leases are still renewed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.wake();
    this.#rebalanceTimer?.cancel();
    for (const unlisten of this.#unlisten) unlisten();
    this.#unlisten = [];
    await Promise.all(this.#balancing.values());
  }

  /** Announces that this member has left. The caller must have released its partitions. */
  async leave(): Promise<void> {
    this.#schedule.stop();
    this.#endPresence?.();
    await this.deregister();
  }

  /** Leaves its share to the other members. It must have been stopped. Its leases are still renewed. */
  async deregister(): Promise<void> {
    const { keys, reads } = this.context;
    const leaving = [...this.options.channels.keys()].map((channel) =>
      reads.run(MEMBERS, [keys.members(channel, this.options.group)], [this.member, 0]),
    );
    await Promise.allSettled(leaving); // If this fails, the membership expires by itself.
  }

  async #startPresence(): Promise<void> {
    if (this.options.leaseMs === undefined) return;
    this.#endPresence = await this.context.presence.listen(this.context.keys.member(this.member), () => {});
    if (this.#isStopped) this.#endPresence();
  }

  #isSettled(): boolean {
    if (this.#isStopped || this.#balancing.size > 0 || !this.context.heartbeat.process.isAlive) return false;
    for (const channel of this.options.channels.keys()) {
      if (!this.#isBalanced(channel) || !this.#assignments.get(channel)!.allowsRest) return false;
    }
    return this.owner.isIdle();
  }

  #heartbeatListener(): HeartbeatListener {
    const channels = [...this.options.channels.keys()];
    return {
      peers: () => [...this.#assignments.values()].flatMap(({ peers }) => peers),
      expired: () => channels.forEach((channel) => void this.#balance(channel)),
      failed: () => {
        if (!this.#schedule.isResting) return; // Its own renewals reveal an outage.
        for (const channel of channels) this.#startGrace(channel);
        this.wake();
      },
    };
  }

  /** Renews the membership of a channel, and rebalances if the group has changed. */
  #renewal(channel: string): BatchItem {
    const onResult = (result: unknown): void => {
      const members = (result ?? []) as readonly string[];
      const known = this.#assignments.get(channel)?.members;
      if (known?.size === members.length && members.every((member) => known.has(member)))
        this.#changing.delete(channel);
      else this.#changing.add(channel);
      if (!this.#isStopped && !this.#isBalanced(channel)) void this.#balance(channel);
    };
    const onError = (error: Error): void => {
      this.#failed(channel, error);
      onResult(undefined);
    };
    return { key: this.context.keys.members(channel, this.options.group), argument: this.member, onResult, onError };
  }

  /** Whether a rebalance would change nothing. */
  #isBalanced(channel: string): boolean {
    const assignment = this.#assignments.get(channel);
    if (assignment === undefined || this.#changing.has(channel)) return false;
    const { partitions } = this.options.channels.get(channel)!;
    return assignment.partitions === partitions && assignment.share === this.owner.heldCount(channel);
  }

  /** Rebalances a channel. Calls during a rebalance cause one more afterwards. Never rejects. */
  #balance(channel: string): Promise<void> {
    this.wake();
    this.#pending.add(channel);
    return this.#balancing.getOrInsertComputed(channel, () => this.#balanceAll(channel));
  }

  async #balanceAll(channel: string): Promise<void> {
    const backoff = new ExponentialBackoff(RETRY_BACKOFF);
    while (this.#pending.delete(channel) && !this.#isStopped) {
      try {
        await this.#balanceOnce(channel);
        this.#lastError = undefined;
      } catch (reason) {
        this.#failed(channel, reason);
        this.#pending.add(channel);
        await sleep(this.context.settings.clock, backoff.next());
      }
    }
    this.#balancing.delete(channel);
    if (!this.#isStopped && !this.#isBalanced(channel)) this.#scheduleRebalance();
  }

  /** No notification announces that a member or a lease has expired. */
  #scheduleRebalance(): void {
    this.#rebalanceTimer ??= alignedClock(this.context.settings.clock).after(REBALANCE_INTERVAL_MS, () => {
      this.#rebalanceTimer = undefined;
      for (const channel of this.options.channels.keys()) if (!this.#isBalanced(channel)) void this.#balance(channel);
    });
  }

  #failed(channel: string, reason: unknown): void {
    this.#lastError = asError(reason).message;
    this.#startGrace(channel);
  }

  /** Leases expire during an outage, so their owners get time to reconnect and to renew them. */
  #startGrace(channel: string): void {
    if (this.options.leaseMs === undefined) return;
    const { clock, leaseMs } = this.context.settings;
    this.#graceUntilMs.set(channel, clock.monotonicMs() + 2 * RETRY_BACKOFF.maxMs + leaseMs);
  }

  async #balanceOnce(channel: string): Promise<void> {
    const { partitions } = this.options.channels.get(channel)!;
    const { process } = this.context.heartbeat;
    const members = (await listMembers(this.context, channel, this.options.group, this.member)).toSorted();
    const memberIndex = members.indexOf(this.member);
    const seed = fnv1a(Buffer.from(channel));
    const share = shareOf(memberIndex, members.length, partitions, seed);
    const processes = members.map(processOf);
    const allowsRest = !processes.includes(undefined);
    const peers = processes.flatMap((id) => (id === undefined || id === process.id ? [] : id));
    this.#assignments.set(channel, { members: new Set(members), partitions, share, peers, allowsRest });
    process.peersChanged();
    const held = this.owner.held(channel);
    for (const partition of held.slice(0, share)) this.owner.keep(channel, partition);
    // Not awaited: handlers may take long, and heartbeats must continue meanwhile.
    for (const partition of held.slice(share)) void this.owner.revoke(channel, partition);
    // Each member starts at a different partition, to avoid contention.
    const first = Math.floor((memberIndex * partitions) / members.length);
    const candidates = Array.from({ length: partitions }, (_, at) => (first + at) % partitions);
    await this.#acquireFree(channel, candidates, share);
  }

  async #acquireFree(channel: string, candidates: number[], share: number): Promise<void> {
    const { keys, settings } = this.context;
    const { group } = this.options;
    const mayTakeOver = settings.clock.monotonicMs() >= (this.#graceUntilMs.get(channel) ?? -Infinity);
    const terms = { connectedMs: this.#connectedMs, mayTakeOver };
    const leaseOwner = { group, member: this.member, members: keys.members(channel, group) };
    while (candidates.length > 0 && this.owner.heldCount(channel) < share && !this.#isStopped) {
      const held = this.owner.held(channel);
      const acquiring = candidates.splice(0, share - held.length).map(async (partition) => {
        if (held.includes(partition)) return;
        const acquired = await acquire(this.context, keys.partition(channel, partition), leaseOwner, terms);
        if (acquired !== undefined) await this.owner.assign(channel, partition, acquired);
      });
      await Promise.allSettled(acquiring); // After a failure, neither a retry nor `stop` may overtake the others.
      await Promise.all(acquiring);
    }
  }
}

/** The scripts of queues take an expired lease to be free, even while its owner is connected. */
function canRest({ heartbeat }: RedisContext, { leaseMs, channels }: MembershipOptions): boolean {
  // Otherwise, a new member would take over a subscriber's partitions as if it had crashed.
  const outlastsRest = leaseMs === undefined || leaseMs > heartbeat.restMs + heartbeat.durationMs;
  return outlastsRest && [...channels.values()].every(({ isWork }) => !isWork);
}
