import { randomUUID } from 'node:crypto';
import { fnv1a } from '@trunkline/bus/engine';
import { type Timer, asError, ExponentialBackoff, sleep } from '@trunkline/kernel';
import { ROUTED_MARK } from '../calls/routed-members.js';
import type { ChannelConfig } from '../channels.js';
import { RENEWALS_PER_LEASE, type Acquired, leaseDurationMs, acquire } from './lease.js';
import { RETRY_BACKOFF } from '../connection/client.js';
import type { RedisContext } from '../context.js';
import { JOIN, MEMBERS } from '../scripts.js';
import { shareOf } from './share.js';

export interface MembershipOptions {
  readonly group: string;
  readonly from: 'earliest' | 'latest';
  readonly channels: ReadonlyMap<string, ChannelConfig>;
  readonly isRouted: boolean;
  /** See `partitionLeaseMs`. */
  readonly leaseMs: number | undefined;
}

/** Reads and releases the partitions that a membership acquires. */
export interface PartitionOwner {
  /** The owned partitions of a channel, including those being released. The last ones are revoked first. */
  held(channel: string): readonly number[];
  /** Starts reading a partition whose lease was just acquired. */
  assign(channel: string, partition: number, acquired: Acquired): Promise<void>;
  /** Waits for the partition's running handlers, then releases it. */
  revoke(channel: string, partition: number): Promise<void>;
  /** Renews all leases. */
  renew(): void;
}

/**
 * A group member. There is no assignor: each member computes its share from the number of live members. A member with
 * too many partitions releases some once their handlers finish, and one with too few acquires free ones. Joins and
 * leaves are announced by pub/sub; a crashed member expires with its lease. A blocked member keeps its presence
 * subscription, and with that its partitions for `leaseMs`.
 */
export class Membership {
  readonly member: string;
  readonly #balancing = new Map<string, Promise<void>>();
  readonly #pending = new Set<string>();
  #unlisten: (() => void)[] = [];
  /** By channel, the time on the monotonic clock before which expired leases stay with their owners. */
  readonly #graceUntilMs = new Map<string, number>();
  #connectedMs: number;
  #endPresence: (() => void) | undefined;
  #timer: Timer | undefined;
  #isStopped = false;
  #lastError: string | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly options: MembershipOptions,
    private readonly owner: PartitionOwner,
  ) {
    this.member = randomUUID() + (options.isRouted ? ROUTED_MARK : '');
    this.#connectedMs = options.leaseMs ?? 0;
  }

  get lastError(): string | undefined {
    return this.#lastError;
  }

  /** Resolves when the group exists in every partition and this member has acquired the free part of its share. */
  async start(): Promise<void> {
    const { group, from, channels } = this.options;
    const { keys, reads, notifications, presence } = this.context;
    const joining = [...channels].flatMap(([channel, { partitions }]) =>
      Array.from({ length: partitions }, async (_, partition) => {
        const { log, end, groups } = keys.partition(channel, partition);
        await reads.run(JOIN, [log, end, groups], [group, from]);
      }),
    );
    await Promise.all(joining);
    if (this.options.leaseMs !== undefined)
      this.#endPresence = await presence.listen(keys.member(this.member), () => {});
    if (this.#isStopped) return this.#endPresence?.();
    for (const channel of channels.keys()) {
      this.#unlisten.push(await notifications.listen(keys.members(channel, group), () => void this.#balance(channel)));
    }
    this.#scheduleHeartbeat();
    await Promise.all([...channels.keys()].map((channel) => this.#balance(channel)));
  }

  /** Raises `leaseMs` for the partitions that this member acquires from now on. */
  extendLease(leaseMs: number): void {
    this.#connectedMs = Math.max(this.#connectedMs, leaseMs);
  }

  /** Stops acquiring partitions. The current leases are still renewed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const unlisten of this.#unlisten) unlisten();
    this.#unlisten = [];
    await Promise.all(this.#balancing.values());
  }

  /** Announces that this member has left. The caller must have released its partitions. */
  async leave(): Promise<void> {
    this.#timer?.cancel();
    this.#endPresence?.();
    // If this fails, the membership expires by itself.
    await Promise.all([...this.options.channels.keys()].map((channel) => this.#heartbeat(channel, 0).catch(() => {})));
  }

  #scheduleHeartbeat(): void {
    this.#timer = this.context.settings.clock.after(this.context.settings.leaseMs / RENEWALS_PER_LEASE, () => {
      this.owner.renew();
      for (const channel of this.options.channels.keys()) void this.#balance(channel);
      this.#scheduleHeartbeat();
    });
  }

  async #heartbeat(channel: string, leaseMs: number): Promise<readonly string[]> {
    const { keys, reads } = this.context;
    const reply = await reads.run(MEMBERS, [keys.members(channel, this.options.group)], [this.member, leaseMs]);
    return reply as readonly string[];
  }

  /** Rebalances a channel. Calls during a rebalance cause one more afterwards. Never rejects. */
  #balance(channel: string): Promise<void> {
    this.#pending.add(channel);
    const running = this.#balancing.get(channel);
    if (running !== undefined) return running;
    const balancing = this.#balanceAll(channel);
    this.#balancing.set(channel, balancing);
    return balancing;
  }

  async #balanceAll(channel: string): Promise<void> {
    const backoff = new ExponentialBackoff(RETRY_BACKOFF);
    while (this.#pending.delete(channel) && !this.#isStopped) {
      try {
        await this.#balanceOnce(channel);
        this.#lastError = undefined;
      } catch (reason) {
        this.#lastError = asError(reason).message;
        this.#startGrace(channel);
        this.#pending.add(channel);
        await sleep(this.context.settings.clock, backoff.next());
      }
    }
    this.#balancing.delete(channel);
  }

  /** Leases expire during an outage of Redis. Their owners get time to reconnect, and then to renew them. */
  #startGrace(channel: string): void {
    if (this.options.leaseMs === undefined) return;
    const { clock, leaseMs } = this.context.settings;
    this.#graceUntilMs.set(channel, clock.monotonicMs() + 2 * RETRY_BACKOFF.maxMs + leaseMs);
  }

  async #balanceOnce(channel: string): Promise<void> {
    const { partitions } = this.options.channels.get(channel)!;
    const members = (await this.#heartbeat(channel, leaseDurationMs(this.context.settings.leaseMs))).toSorted();
    const memberIndex = members.indexOf(this.member);
    const share = shareOf(memberIndex, members.length, partitions, fnv1a(Buffer.from(channel)));
    const held = this.owner.held(channel);
    // Not awaited: handlers may take long, and heartbeats must continue meanwhile.
    for (const partition of held.slice(share)) void this.owner.revoke(channel, partition);
    // Each member starts at a different partition, to avoid contention.
    const first = Math.floor((memberIndex * partitions) / members.length);
    const candidates = Array.from({ length: partitions }, (_, at) => (first + at) % partitions);
    await this.#acquireFree(channel, candidates, share);
  }

  async #acquireFree(channel: string, candidates: readonly number[], share: number): Promise<void> {
    const { keys, settings } = this.context;
    const { group } = this.options;
    const mayTakeOver = settings.clock.monotonicMs() >= (this.#graceUntilMs.get(channel) ?? -Infinity);
    const terms = { connectedMs: this.#connectedMs, mayTakeOver };
    const leaseOwner = { group, member: this.member, members: keys.members(channel, group) };
    for (const partition of candidates) {
      const held = this.owner.held(channel);
      if (held.length >= share || this.#isStopped) return;
      if (held.includes(partition)) continue;
      const acquired = await acquire(this.context, keys.partition(channel, partition), leaseOwner, terms);
      if (acquired !== undefined) await this.owner.assign(channel, partition, acquired);
    }
  }
}
