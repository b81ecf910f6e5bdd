import type { TenantDefaults } from '@trunkline/jobs';
import type { LookAheadBudget } from './look-ahead.js';
import type { Delivery, OwnedPartition } from './messages.js';

export type SubscriptionMode =
  | { readonly kind: 'group'; readonly group: string } // Each message goes to one member.
  | LeaseMode
  // Each new message goes to every subscriber. `fromStart` adds the stored ones, if the engine can replay them.
  | { readonly kind: 'broadcast'; readonly partition?: number; readonly fromStart?: boolean }
  | HistoryMode;

/**
 * A group whose members lease single messages instead of owning partitions: any member takes the next available one,
 * and keeps it for as long as it renews the lease. In the order `key`, a message is not handed out while an earlier one
 * with its key is unfinished, keys take turns, and messages without a key are unordered.
 *
 * An engine that cannot lease with the requested order, or whose group already owns partitions, treats it as a plain
 * group. `SubscriptionStatus.sharing` reports which applies.
 */
export interface LeaseMode {
  readonly kind: 'group';
  readonly group: string;
  readonly leases: true;
}

/**
 * Delivers the stored messages from `since` up to `until`, then closes the subscription (see `ended`). It joins no
 * group and commits nothing, and the subscription's `from` is ignored.
 */
export interface HistoryMode {
  readonly kind: 'history';
  /** Default: all partitions. */
  readonly partition?: number;
  /** Starts with the first message at or after this point. Default: the oldest retained message. */
  readonly since?: HistoryPoint;
  /** The exclusive end. Default, and upper bound: the end of the log when `subscribe` resolved. */
  readonly until?: HistoryPoint;
  /**
   * Without `until`: reads on until a read reaches the current end of the log. Compaction may remove a message from the
   * range in favour of a newer one after it, so only this sees every key. Engines that do not compact may ignore it.
   */
  readonly catchUp?: boolean;
}

/** A position in a partition: a message timestamp in milliseconds since the epoch, or an offset. */
export type HistoryPoint = { readonly timeMs: number } | { readonly offset: number };

/**
 * The ordering guarantee of a subscription, which holds at any concurrency. In every mode, a partition's messages start
 * in offset order; `none` means that no message waits for another to finish.
 */
export type DeliveryOrder = 'key' | 'partition' | 'none';

export interface SubscriptionOptions {
  readonly channels: readonly string[];
  readonly mode: SubscriptionMode;
  /** With `key`, messages with the same key run one at a time, and different keys run concurrently. */
  readonly order: DeliveryOrder;
  /** Concurrent deliveries over all partitions of this subscription. At least 1. */
  readonly concurrency: number;
  /** The `channels` whose messages start first; see `DispatcherOptions.preferred`. */
  readonly preferred?: readonly string[];
  /** Where a group without a committed offset starts. */
  readonly from: 'earliest' | 'latest';
  /** With `insertsDeliveries`: called for each partition that it starts to read. Do not insert during the call. */
  readonly assigned?: ((partition: OwnedPartition) => void) | undefined;
  /** Called when a partition is revoked while deliveries are running. Its next owner receives those messages again. */
  readonly lost?: (channel: string, partition: number) => void;
  /** Whether a running delivery has exceeded its handler's timeout. Its partition may then move without waiting for it. */
  readonly hasTimedOut?: ((delivery: Delivery) => boolean) | undefined;
  /** Called when this member loses the lease of a message that is running, or that waits here for a retry. Its result is
   * ignored, and any member may receive it again. */
  readonly leaseLost?: (channel: string, partition: number, offset: number) => void;
  /** How long the process may block before another member gets its messages. An engine may ignore it. Default: the engine's. */
  readonly leaseMs?: number;
  /** With leases: how many messages may wait in this member for a `RedeliverOptions.until` that is not selective. Default: 1,000. */
  readonly waitingMax?: number;
  /** For the workers of a job store, which the bus runs itself: the limits of each tenant. An engine ignores it. */
  readonly tenants?: TenantDefaults;
  /**
   * With leases, up to `concurrency` of these deliveries do not count against `concurrency`. With `isRequests`, none of
   * them does. An engine may ignore it.
   */
  readonly finishing?: FinishingDeliveries;
  /** Called when a channel was deleted and created again, before its first delivery. Its offsets restart at 0. */
  readonly recreated?: (channel: string) => void;
  /**
   * With `transactional`: called when a partition is assigned for which the group has committed `offset`. No transaction
   * of an earlier owner can commit afterwards.
   */
  readonly resumed?: (channel: string, partition: number, offset: number) => void;
  /** Called when the reader skips offsets that retention or trimming deleted before it read them. Compaction is not a gap. */
  readonly missed?: (gap: LogGap) => void;
  /** For a group that owns partitions. Only an engine whose server may forget a group's position calls it. */
  readonly positions?: PositionListener;
  /**
   * `close` calls it if finished messages are not acknowledged yet, and retries until the result resolves. `stored`
   * resolves with true once they are acknowledged, or with false if they cannot be. An engine may ignore it.
   */
  readonly awaitAcks?: ((stored: Promise<boolean>) => Promise<void>) | undefined;
  /** Called for each partition in which this member starts its group without a stored position. An engine may ignore it. */
  readonly noPosition?: ((channel: string, partition: number) => void) | undefined;
  /**
   * Its messages are an application's events. Those that wait for a failed or slow one with their key should not
   * stop other keys: see `DispatcherOptions.log`. An engine may ignore it.
   */
  readonly isEvents?: boolean;
  /** Limits what it reads ahead, together with the other subscriptions of its process. Pass it to the dispatcher. */
  readonly lookAhead?: LookAheadBudget | undefined;
  /** Its messages are jobs, which may run long. */
  readonly isWork?: boolean;
  /** A responder that also attaches to its call's router. `CallRouting.unroutedMembers` does not count it. */
  readonly isRouted?: boolean;
  /** Its messages are rare and costly to repeat, so each acknowledgement is stored without delay. An engine may ignore it. */
  readonly commitsImmediately?: boolean;
  /** Its channels seldom have a message, so an engine may let its blocking reads last longer. */
  readonly isQuiet?: boolean;
  /**
   * Its messages are requests, whose callers cannot wait for a rebalance. A revoked partition is handed over immediately:
   * its running deliveries finish here, `lost` is not called for them, and the next owner skips them. Requires a group
   * and the order `none`. An engine may ignore it.
   */
  readonly isRequests?: boolean;
  /** Callers wait for replies to its events, so a dead member should be replaced as soon as a responder would be. */
  readonly hasCallers?: boolean;
  /** Requests `Delivery.crashes`, the crash count by which the bus detects poison messages. For groups only. */
  readonly countsCrashes?: boolean;
  /** Each delivery gets a transaction. Requires a group, the order `partition`, and the `transactions` capability. */
  readonly transactional?: boolean;
  /** With partition ownership: does not wait for the redeliveries that a partition's previous owner has scheduled. */
  readonly skipsInheritedDelays?: boolean;
  /** Starts as if {@link Subscription.pause} had been called: nothing is delivered before `resume`. */
  readonly paused?: boolean;
  /** Cancels a pending `subscribe`, which leaves its group and rejects. It has no effect later. An engine may ignore it. */
  readonly signal?: AbortSignal | undefined;
  /** @deprecated Has no effect: messages are delivered once they are replicated. */
  readonly readsEarly?: boolean;
  /** @deprecated Use {@link countsCrashes}. */
  readonly countsDeaths?: boolean;
}

/** The deleted offsets of a partition, from `from` up to but not including `until`. */
export interface LogGap {
  readonly channel: string;
  readonly partition: number;
  readonly from: number;
  readonly until: number;
  /** The offsets that the group had finished out of order. Those in the gap were not missed. */
  readonly finished?: readonly { readonly from: number; readonly until: number }[];
}

/** Follows the positions of a group member. */
export interface PositionListener {
  /** The member starts a partition. Unless `isStored`, the server has no position, and `from` chose the offset. */
  started(channel: string, partition: number, offset: number, isStored: boolean): void;
  /** It may be called for every message. */
  moved(channel: string, partition: number, offset: number): void;
}

/** The deliveries that run no more application code but have not settled. They keep their leases and their keys. */
export interface FinishingDeliveries {
  readonly count: number;
  /** Replaces the previous listener. */
  onIncrease(listener: () => void): void;
}

/**
 * Resolving acknowledges the message. Rejecting requests a redelivery with `attempt` incremented: after the delay and
 * with the `localState` of a `RedeliverAfter`, or otherwise after the engine's own backoff. Until then the message is
 * unfinished. In the order `key`, later messages with its key wait and all others continue. It does not count against
 * `concurrency`.
 */
export type Deliver = (delivery: Delivery) => Promise<void>;

/** The status of a subscription. One that cannot consume must never report `running`. */
export interface SubscriptionStatus {
  readonly state: 'starting' | 'running' | 'paused' | 'failed' | 'closed';
  /** Why it is not running. */
  readonly reason?: string;
  /** Something that an operator should know, although nothing has failed. */
  readonly notice?: string;
  /** Running deliveries. */
  readonly inFlight: number;
  /** @internal While it is paused: the messages that it has leased, but is not running. */
  readonly keptLeases?: number;
  /** How long a delivery has blocked others, in milliseconds. 0 or absent if none does. */
  readonly stalledMs?: number;
  /** The partitions that this subscription currently reads, as `channel/partition`. */
  readonly assigned: readonly string[];
  /** How the members of its group divide the messages. Default: `partitions`. */
  readonly sharing?: 'leases' | 'partitions';
}

/** The options of a subscription that can change while it runs. */
export type SubscriptionCapacity = Pick<SubscriptionOptions, 'concurrency' | 'waitingMax' | 'tenants'>;

/** An active subscription. */
export interface Subscription {
  /**
   * Resolves when the subscription is closed. A `history` subscription closes itself once all its messages are
   * acknowledged. Never rejects: `status` reports read failures in the meantime.
   */
  readonly ended: Promise<void>;
  /** True while a `history` subscription has messages left. After `ended`, it shows that it was closed early. */
  readonly isUnfinished?: boolean;
  status(): SubscriptionStatus;
  /** No new deliveries start. Running ones finish. */
  pause(): void;
  resume(): void;
  /** Running deliveries beyond a lower `concurrency` finish. Without it, a group's new concurrency needs a restart. */
  resize?(capacity: SubscriptionCapacity): void;
  /**
   * Passes each partition to the other members as soon as its own deliveries have settled. The bus calls it at shutdown,
   * after `pause` and before `close`, and never resumes afterwards. Without it, all partitions wait for `close`.
   */
  handOver?(): void;
  /**
   * Stops fetching, waits at most `deadlineMs` for running deliveries, commits, and leaves the group. Deliveries that
   * did not settle in time stay unacknowledged, and another member receives them.
   */
  close(deadlineMs: number): Promise<void>;
}
