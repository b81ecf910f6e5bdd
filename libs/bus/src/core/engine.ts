import type { Logger, PermitUpdate, Runtime } from '@trunkline/kernel';
import type { InspectedChannel } from './inspection.js';
import type { PlannedResources } from './resources.js';

/**
 * The port that every engine implements. Its two main operations are `publish` and `subscribe`. Topics, work queues and
 * request/response are built on top of them, once for all engines.
 *
 * An engine never inspects payloads, and knows nothing about contracts, retry policies or dead letters.
 */

/**
 * Header values are bytes. The bus writes lower-case ASCII names; other names pass unchanged. If a name occurs twice,
 * the last value applies. Received headers are untrusted.
 */
export interface MessageHeaders extends ReadonlyMap<string, Uint8Array> {
  /** For lazily parsed headers: true if their count and total size are certainly within these limits. */
  areWithin?(countMax: number, bytesMax: number): boolean;
}

/** A message to be published. */
export interface OutgoingMessage {
  /** The topic's name in the engine: 1 to 249 of `[a-zA-Z0-9._-]`. */
  readonly channel: string;
  /** Messages with the same key keep their order. Without a key, the engine chooses the partition. */
  readonly key?: Uint8Array;
  /** null is a tombstone. */
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** For reply inboxes only: the partition that the caller reads. It overrides the key. */
  readonly partition?: number;
  /** The earliest time of delivery, in milliseconds since the epoch. Only for engines with `nativeDelay`. */
  readonly notBeforeMs?: number;
  /** The message is dropped if one with this id was accepted within the window. Only for engines with `dedupes`. */
  readonly dedupe?: Dedupe;
  /**
   * A copy of a message that the engine has stored before, such as a dead letter. `messageBytesMax` does not apply to it,
   * because its original sender may have had a higher limit. The server may still reject it.
   */
  readonly isCopy?: boolean;
  /** Nothing waits for its success, so the engine may report that a few milliseconds late. Errors must not be delayed. */
  readonly deferAck?: boolean;
  /**
   * Telemetry, which may be lost. Its failure must not affect other messages, and `close` waits for it only briefly. It
   * is never published in one call with other messages.
   */
  readonly isBestEffort?: boolean;
}

/** Identifies duplicate sends. */
export interface Dedupe {
  readonly id: string;
  /** Measured from the first message with this id. */
  readonly windowMs: number;
}

/** A message handed to a handler, with its attempt. */
export interface Delivery {
  readonly channel: string;
  readonly partition: number;
  /** Its offset, which increases within a partition. */
  readonly offset: number;
  /**
   * Incremented each time a broadcast subscription finds that the partition lost data and reuses offsets. Default: 0.
   */
  readonly epoch?: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** When the message was written, in milliseconds since the epoch. */
  readonly timestampMs: number;
  /**
   * 1 for the first delivery, incremented each time `deliver` rejects. If the engine stores a partition's progress, the
   * next owner continues the count; otherwise it restarts at 1.
   */
  readonly attempt: number;
  /** The `failures` of the last `RedeliverAfter`. It is stored like `attempt`. */
  readonly failures?: Failures;
  /** How many processes crashed while handling it, if the engine knows. Rejections do not count. See `countsDeaths`. */
  readonly deaths?: number;
  /**
   * The `memory` of the last `RedeliverAfter`. Absent on the first delivery, and discarded when the partition is
   * revoked.
   */
  readonly memory?: unknown;
  /**
   * With leases: a safe integer above that of every earlier lease of a message with this key, also across restarts. It
   * is at most the server's time in microseconds, unless leases outpace that. Absent if the engine cannot issue one.
   */
  readonly fencingToken?: number;
  /** Set for a transactional subscription. It is open until `deliver` settles. */
  readonly transaction?: DeliveryTransaction;
}

/** The deliveries that run no more application code but have not settled. They keep their leases and their keys. */
export interface FinishingDeliveries {
  readonly count: number;
  /** Replaces the previous listener. */
  onIncrease(listener: () => void): void;
}

/** The failed attempts that count against a message's retry policy. */
export interface Failures {
  readonly count: number;
  /** The time of the first failure, in milliseconds since the epoch. */
  readonly firstMs: number;
}

/**
 * Messages published in it become visible atomically with the delivery's acknowledgement, and never if it is rejected.
 */
export interface DeliveryTransaction {
  /** Resolves once the engine has accepted the messages. It may buffer them until the delivery is committed. */
  publish(messages: readonly OutgoingMessage[]): Promise<void>;
  /** Discards everything published so far. */
  restart(): Promise<void>;
  /**
   * Calls `listener` once: with true after the commit, or with false if the messages published so far were discarded or
   * the outcome is unknown. The next delivery of the partition waits for it. The listener must not reject.
   */
  onOutcome?(listener: (isCommitted: boolean) => Promise<void>): void;
}

/**
 * A channel that must exist before it is used. An engine creates missing channels. Existing ones keep their
 * partitions and retention.
 */
export interface ChannelSpec {
  readonly channel: string;
  /** The partition count of a new channel. Default: the engine's. */
  readonly partitions?: number;
  /**
   * `default` uses the engine's setting. `os` acknowledges once the operating system has the data, so a power failure
   * may lose it. Requests and replies use `os`, because losing one is only a timeout to its caller.
   */
  readonly flush?: 'default' | 'os';
  /** The retention of a new channel. Default: the engine's. */
  readonly retentionMs?: number;
  /** The approximate size beyond which a partition of a new channel drops its oldest messages. An engine may keep less. */
  readonly retentionBytes?: number;
  /**
   * Its messages are jobs, and `retentionMs` applies to acknowledged ones. Unacknowledged jobs are kept indefinitely,
   * or for at least a week on a log that cannot distinguish the two.
   */
  readonly isWork?: boolean;
  /**
   * A new channel keeps the latest message of each key indefinitely and may remove older ones. It overrides
   * `retentionMs`.
   */
  readonly compact?: boolean;
  /** The bus needs it for itself. If it is deleted while a subscription reads it, the engine may create it again. */
  readonly isInternal?: boolean;
}

/** A channel that exists. */
export interface ListedChannel {
  readonly channel: string;
  /** Whether its messages are jobs, if the engine knows. */
  readonly isWork?: boolean;
}

/** Message timestamps in milliseconds since the epoch. `untilMs` is exclusive, and a missing bound is open. */
export interface TimeRange {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** The stored messages of a partition: the offsets from `start` up to, but not including, `end`. */
export interface PartitionRange {
  readonly partition: number;
  readonly start: number;
  readonly end: number;
}

export type SubscriptionMode =
  | { readonly kind: 'group'; readonly group: string } // Each message goes to one member.
  | LeaseMode
  | { readonly kind: 'broadcast'; readonly partition?: number } // Each new message goes to every subscriber.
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
 * group and commits nothing, and the subscription's `from` is ignored. Needs the `replay` feature.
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
  /** Called when a partition is revoked while deliveries are running. Its next owner receives those messages again. */
  readonly lost?: (channel: string, partition: number) => void;
  /** Called when this member loses the lease of a message that is running, or that waits here for a retry. Its result is
   * ignored, and any member may receive it again. */
  readonly leaseLost?: (channel: string, partition: number, offset: number) => void;
  /** With leases: how many messages may wait in this member for a `RedeliverOptions.until`. Default: 1,000. */
  readonly waitingMax?: number;
  /** With leases: up to `concurrency` of these deliveries do not count against `concurrency`. An engine may ignore it. */
  readonly finishing?: FinishingDeliveries;
  /** Called when a channel was deleted and created again, before its first delivery. Its offsets restart at 0. */
  readonly recreated?: (channel: string) => void;
  /** Its messages are jobs, which may run long. A rebalance waits longer for running ones. */
  readonly isWork?: boolean;
  /** Requests `Delivery.deaths`, the crash count by which the bus detects poison messages. For groups only. */
  readonly countsDeaths?: boolean;
  /** Each delivery gets a transaction. Requires a group, the order `partition`, and the `transactions` feature. */
  readonly transactional?: boolean;
  /** Starts as if {@link Subscription.pause} had been called: nothing is delivered before `resume`. */
  readonly paused?: boolean;
}

/**
 * Resolving acknowledges the message. Rejecting requests a redelivery with `attempt` incremented: after the delay and
 * with the `memory` of a `RedeliverAfter`, or otherwise after the engine's own backoff. Until then the message is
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
  /** How long a delivery has blocked others, in milliseconds. 0 or absent if none does. */
  readonly stalledMs?: number;
  /** The partitions that this subscription currently reads, as `channel/partition`. */
  readonly assigned: readonly string[];
  /** How the members of its group divide the messages. Default: `partitions`. */
  readonly sharing?: 'leases' | 'partitions';
}

/** An active subscription. */
export interface Subscription {
  /**
   * Resolves when the subscription is closed. A `history` subscription closes itself once all its messages are
   * acknowledged. Never rejects: `status` reports read failures in the meantime.
   */
  readonly ended: Promise<void>;
  status(): SubscriptionStatus;
  /** No new deliveries start. Running ones finish. */
  pause(): void;
  resume(): void;
  /**
   * Stops fetching, waits at most `deadlineMs` for running deliveries, commits, and leaves the group. Deliveries that
   * did not settle in time stay unacknowledged, and another member receives them.
   */
  close(deadlineMs: number): Promise<void>;
}

/** A rate limit shared by all processes: `count` permits in any window of `perMs`, for each group and name. */
export interface GlobalRate {
  readonly group: string;
  /** Any string; `''` if the group has a single rate limit. */
  readonly name: string;
  readonly count: number;
  readonly perMs: number;
}

/** A process's update of its permits under a concurrency limit that all processes of a group share. */
export interface GlobalConcurrency extends PermitUpdate {
  readonly group: string;
}

/** The result of requesting a rate-limit permit. */
export interface RatePlace {
  readonly isTaken: boolean;
  /** Milliseconds until the next permit is available; 0 if one is available now. */
  readonly nextMs: number;
}

/** The capabilities of an engine. The conformance suite tests each one, and using a missing one fails at start-up. */
export interface EngineFeatures {
  /** Acknowledged messages survive a restart of this process. */
  readonly durable: boolean;
  readonly orderedByKey: boolean;
  /** Several processes share one engine. */
  readonly multiProcess: boolean;
  /** A new group, and `history`, can read messages that were written earlier. */
  readonly replay: boolean;
  /** A broadcast subscription can read a single partition. Reply inboxes need this. */
  readonly partitionedBroadcast: boolean;
  /** The engine delays messages itself, without the bus's delay logs. */
  readonly nativeDelay: boolean;
  /** The engine stores only the first of several messages with the same id and key, and acknowledges the others. */
  readonly dedupes: boolean;
  /** Transactional subscriptions. If support depends on the brokers, it is false until the engine has started. */
  readonly transactions: boolean;
  /** Whether `members` is supported. */
  readonly countsMembers: boolean;
  /** Rate limits across all processes, through `takePlace`. */
  readonly globalRates: boolean;
  /** Concurrency limits across all processes, through `updatePermits`. */
  readonly globalConcurrency?: boolean;
  /** {@link LeaseMode} in the orders `key` and `none`. If it depends on the brokers, it is false until `start`. */
  readonly leases?: boolean;
}

/** The part of a group's subscription that decides which rights it needs. */
export interface GroupSubscription extends Pick<
  SubscriptionOptions,
  'channels' | 'preferred' | 'order' | 'transactional'
> {
  readonly mode: Extract<SubscriptionMode, { readonly kind: 'group' }>;
}

/** One thing that a bus does with a channel or group. `by` names the handler or declaration that does it. */
export type ResourceUse = { readonly by: string } & (
  | { readonly kind: 'read' | 'write'; readonly spec: ChannelSpec }
  | { readonly kind: 'reply'; readonly channel: string } // It writes to an inbox that another bus ensures.
  | { readonly kind: 'join'; readonly subscription: GroupSubscription }
  | { readonly kind: 'count'; readonly group: string } // It calls `members`.
  | { readonly kind: 'permits'; readonly group: string } // It calls `takePlace` or `updatePermits`.
);

/** What the bus passes to `Engine.start`. An engine that is already running ignores it. */
export interface EngineStartOptions {
  /** The application's logger. A `logger` in the engine's own options takes precedence. */
  readonly logger?: Logger;
  /** If this start fails, the caller will retry: the engine keeps the process alive until it is closed. */
  readonly willRetry?: boolean;
}

/**
 * A message store. Its methods throw `TrunklineError` with `ENGINE_UNAVAILABLE` (retriable) or `ENGINE_REFUSED` (not).
 */
export interface Engine {
  readonly name: string;
  readonly features: EngineFeatures;
  /** The maximum size of a message value. */
  readonly messageBytesMax: number;
  /**
   * How long `members` must report 0 before a group is considered empty. Default: the time that a Kafka group may need
   * to re-form. 0 means that the first result is reliable.
   */
  readonly emptyGroupMs?: number;
  /** True if `start` may be called again after it rejected, and `close` aborts it. `connectInBackground` needs that. */
  readonly canRetryStart?: boolean;
  /** True if the features that depend on the brokers, such as `transactions`, are known only after `start`. */
  readonly negotiatesTransactions?: boolean;
  /** True if the engine calls `deliver` in a clean async context of its own for each delivery. */
  readonly isolatesDeliveries?: boolean;
  /**
   * Lets the bus pass root and cause ids from a handler to its sends, and announce its host. An engine that has it must
   * call `deliver` in an async scope of its own for each delivery.
   */
  readonly runtime?: Runtime;
  /** False if `ensure` only checks that channels exist. The bus then passes all its channels at start. Default: true. */
  readonly createsChannels?: boolean;
  /** Translates what a bus does into topics, groups and ACLs. It needs no connection. */
  plan?(uses: readonly ResourceUse[], options: { readonly brokerType: 'kafka' | 'trunkline' }): PlannedResources;
  /** Connects. Rejects when the engine cannot be reached within its connect timeout. */
  start(options?: EngineStartOptions): Promise<void>;
  /** Creates the missing channels. They are usable when this resolves. */
  ensure(channels: readonly ChannelSpec[]): Promise<void>;
  /**
   * Resolves once all messages are stored, and rejects if that is uncertain for any of them. If the engine knows which
   * ones failed, it rejects with `PublishFailed`, and the others are stored. Messages with the same key keep their
   * order, also across calls that are not awaited.
   */
  publish(messages: readonly OutgoingMessage[]): Promise<void>;
  /** Resolves when the subscription is consuming, so that every message published afterwards will be delivered. */
  subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription>;
  /** The current number of members of a group, in all processes. Rejects with `UNSUPPORTED` without `countsMembers`. */
  members(channel: string, group: string): Promise<number>;
  /**
   * The number of messages in a channel that a group has not committed. It queries the server, so call it only
   * periodically. Offsets without a message, such as transaction markers, may be counted.
   */
  lag(channel: string, group: string): Promise<number>;
  /**
   * The number of partitions of a channel, which may be cached; 0 if the channel does not exist. An engine that has this
   * method and no `nativeDelay` gets a delay log for each queue instead of a shared one.
   */
  partitionCount?(channel: string): Promise<number>;
  /** The channels that this process may see, in any order. Subscribing to a pattern needs it. */
  listChannels?(): Promise<readonly ListedChannel[]>;
  /** Describes all channels and their groups, and changes nothing. Engines whose client has an admin API omit it. */
  inspect?(): Promise<readonly InspectedChannel[]>;
  /**
   * The offsets that a `history` subscription from `sinceMs` until `untilMs` would read in each partition. Empty if the
   * channel does not exist; it is never created. The console needs it to read the newest messages first.
   */
  offsetRanges?(channel: string, times?: TimeRange): Promise<readonly PartitionRange[]>;
  /**
   * Moves a group that owns partitions to leases. Its unfinished messages are delivered, and its finished ones are not.
   * Rejects while the group has members. It may be called again after a failure.
   */
  migrateToLeases?(channels: readonly string[], group: string): Promise<'migrated' | 'unchanged'>;
  /** The reverse of `migrateToLeases`. It also rejects if a finished message would be delivered again. */
  migrateToPartitions?(channels: readonly string[], group: string): Promise<'migrated' | 'unchanged'>;
  /** Acquires a rate-limit permit if one is available. Only for engines with `globalRates`. */
  takePlace?(rate: GlobalRate): Promise<RatePlace>;
  /** Resolves with the number of further permits that the holder gets. Only for engines with `globalConcurrency`. */
  updatePermits?(update: GlobalConcurrency): Promise<number>;
  /**
   * The underlying client, for `bus.native`. Throws `CLOSED` before `start` and after `close`. Absent if there is none.
   */
  native?(): object;
  /** Called when the bus starts to close, so that the engine can log what the shutdown is waiting for. */
  shutdownStarted?(): void;
  /** Flushes pending sends, waits for those in flight, and closes every subscription. */
  close(): Promise<void>;
}
