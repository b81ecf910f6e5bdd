import type { Logger } from '@trunkline/kernel';

/**
 * The port that every engine fills. An engine has two verbs, `publish` and `subscribe`; publish/subscribe, work queues
 * and request/response are built above them once, for every engine.
 *
 * Bytes in are bytes out: an engine never looks into payloads, and knows nothing of contracts, retries or dead letters.
 */

/**
 * Header values are bytes. The bus writes lower case ASCII names; other names pass as they are, case kept (a name that
 * comes twice: the last one counts). Untrusted on the way in.
 */
export interface MessageHeaders extends ReadonlyMap<string, Uint8Array> {
  /** Of headers that are read only when they are asked for: true when they are surely no more, nor longer together. */
  areWithin?(countMax: number, bytesMax: number): boolean;
}

/** A message on its way out. */
export interface OutgoingMessage {
  /** The topic's name at the engine: 1 to 249 of `[a-zA-Z0-9._-]`. */
  readonly channel: string;
  /** Messages with one key keep their order. Missing: the engine spreads them. */
  readonly key?: Uint8Array;
  /** null is a tombstone. */
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** Only for inboxes: the partition that the reader of the reply asked for. Overrules the key. */
  readonly partition?: number;
  /** Delivered from then on, ms since 1970. Only for engines that claim `nativeDelay`. */
  readonly notBeforeMs?: number;
  /** Left out when a message with this id was taken within its window. Only for engines that claim `dedupes`. */
  readonly dedupe?: Dedupe;
  /**
   * A copy of a message that the engine has stored before, such as a dead letter. `messageBytesMax` does not apply to it,
   * because its original sender may have had a higher limit. The server may still reject it.
   */
  readonly isCopy?: boolean;
}

/** Tells messages that are sent twice. */
export interface Dedupe {
  readonly id: string;
  /** Counted from the first of them, ms. */
  readonly windowMs: number;
}

/** A message handed to a handler, with its attempt. */
export interface Delivery {
  readonly channel: string;
  readonly partition: number;
  /** Its place in its partition; rises within a partition. */
  readonly offset: number;
  /** Rises each time a broadcast subscription finds that the partition lost data and reuses offsets. Default: 0. */
  readonly epoch?: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** Milliseconds since 1970, when the message was written. */
  readonly timestampMs: number;
  /**
   * 1 the first time; one more each time that it is delivered again because `deliver` rejected. The next process goes on
   * counting where the engine keeps the progress of a partition, else it begins anew.
   */
  readonly attempt: number;
  /** What the last `RedeliverAfter` said of them; kept as `attempt` is. */
  readonly failures?: Failures;
  /** How many processes died with it, where the engine knows: a rejection is none. See `countsDeaths`. */
  readonly deaths?: number;
  /** What the last `RedeliverAfter` left for this attempt; missing at the first. It ends with the assignment. */
  readonly memory?: unknown;
  /** Of a transactional subscription: open until `deliver` settles. */
  readonly transaction?: DeliveryTransaction;
}

/** What counts against the attempts that a message has. */
export interface Failures {
  readonly count: number;
  /** When the first of them was, ms since 1970. */
  readonly firstMs: number;
}

/** What is published in it is seen once the delivery is acknowledged, together with that, and never when it is rejected. */
export interface DeliveryTransaction {
  /** Resolves once the engine has them. */
  publish(messages: readonly OutgoingMessage[]): Promise<void>;
  /** Takes back what was published so far. */
  restart(): Promise<void>;
}

/** A channel that must exist before it is used. An engine makes what is missing and leaves the rest as it is. */
export interface ChannelSpec {
  readonly channel: string;
  /** Partitions if the channel is made now. Missing: the engine's default. */
  readonly partitions?: number;
  /**
   * `default`: as the engine is set up. `os`: acknowledged once the operating system has it; a power cut may lose it.
   * Requests and replies are such: a lost one is a timeout to its caller.
   */
  readonly flush?: 'default' | 'os';
  /** How long messages are kept if the channel is made now. Missing: the engine's default. */
  readonly retentionMs?: number;
  /**
   * Its messages are jobs: `retentionMs` counts for those that were acknowledged. One that was not stays, however old it is;
   * on a log, which cannot tell them apart, for at least a week.
   */
  readonly isWork?: boolean;
  /** The newest message of each key is kept for ever if the channel is made now; older ones may go. Overrules `retentionMs`. */
  readonly compact?: boolean;
  /** The bus needs it for itself. If it is deleted while a subscription reads it, the engine may create it again. */
  readonly isInternal?: boolean;
}

export type SubscriptionMode =
  | { readonly kind: 'group'; readonly group: string } // members share: each message to one of them
  | { readonly kind: 'broadcast'; readonly partition?: number } // every subscriber, from now on; one partition or all
  | HistoryMode;

/**
 * What is there already: every message from `since` up to `until`, then the subscription closes itself (`ended`). In no
 * group; nothing is remembered. `from` of the subscription means nothing here. Needs the feature `replay`.
 */
export interface HistoryMode {
  readonly kind: 'history';
  /** Missing: all partitions. */
  readonly partition?: number;
  /** The first message at or after it. Missing: the oldest that is kept. */
  readonly since?: HistoryPoint;
  /** The first message that is not meant any more. Missing, or later than now: what was there when `subscribe` resolved. */
  readonly until?: HistoryPoint;
}

/** A place in a partition: a time by the messages' timestamps, ms since 1970, or an offset. */
export type HistoryPoint = { readonly timeMs: number } | { readonly offset: number };

/**
 * In which order the messages of a subscription are handled. Concurrency never breaks it. Those of a partition start in the
 * order of their offsets whatever it is: `none` means that none of them waits for another to finish.
 */
export type DeliveryOrder = 'key' | 'partition' | 'none';

export interface SubscriptionOptions {
  readonly channels: readonly string[];
  readonly mode: SubscriptionMode;
  /** `key` (the usual one): messages with one key one after the other, others side by side. */
  readonly order: DeliveryOrder;
  /** Deliveries under way at once, over all partitions of this subscription. 1 and up. */
  readonly concurrency: number;
  /** Those of `channels` whose messages start before others: `DispatcherOptions.preferred`. */
  readonly preferred?: readonly string[];
  /** Where a group without a committed offset starts. */
  readonly from: 'earliest' | 'latest';
  /** Told when a partition goes while some of its deliveries still run: whoever has it now gets those messages again. */
  readonly lost?: (channel: string, partition: number) => void;
  /** Called when a channel was deleted and created again, before its first delivery. Its offsets restart at 0. */
  readonly recreated?: (channel: string) => void;
  /** Its messages are jobs, which may take long: a partition that moves waits longer for those that run. */
  readonly isWork?: boolean;
  /** Wants `Delivery.deaths`: a message that ends its process again and again is given up. For groups. */
  readonly countsDeaths?: boolean;
  /** Each delivery has a transaction. For groups, in the order `partition`, on engines that claim `transactions`. */
  readonly transactional?: boolean;
  /** Begins as if {@link Subscription.pause} had been called: nothing starts before `resume`. */
  readonly paused?: boolean;
}

/**
 * Resolving acknowledges; rejecting asks for the message again with `attempt` one higher, after the pause that a
 * `RedeliverAfter` names, and with its `memory`, or after the engine's own. Until then the message stays unfinished: in order `key` those behind it
 * with its key wait, all others go on, and it does not count against `concurrency`.
 */
export type Deliver = (delivery: Delivery) => Promise<void>;

/** What a subscription says of itself. Red must never look green: a deaf subscription is not `running`. */
export interface SubscriptionStatus {
  readonly state: 'starting' | 'running' | 'paused' | 'failed' | 'closed';
  /** Why it is not running, in words. */
  readonly reason?: string;
  /** Deliveries under way. */
  readonly inFlight: number;
  /** For how long one of them has kept others waiting, ms; missing or 0 when none does. */
  readonly stalledMs?: number;
  /** Partitions that this subscription reads now, as `channel/partition`. */
  readonly assigned: readonly string[];
}

/** A running subscribe. */
export interface Subscription {
  /**
   * Resolves when it is closed. One of mode `history` closes itself once all it was to deliver is acknowledged. Never
   * rejects; what could not be read stands in `status` until then.
   */
  readonly ended: Promise<void>;
  status(): SubscriptionStatus;
  /** No new deliveries start; those under way finish. */
  pause(): void;
  resume(): void;
  /**
   * Stops fetching, waits until what is in flight has settled (at most `deadlineMs`), acknowledges, leaves the group.
   * What did not settle in time stays unacknowledged and is delivered again to another.
   */
  close(deadlineMs: number): Promise<void>;
}

/** A rate that all processes keep together: `count` places in any stretch of `perMs`, for each group and name. */
export interface GlobalRate {
  readonly group: string;
  /** Any text; `''` when the group has one rate. */
  readonly name: string;
  readonly count: number;
  readonly perMs: number;
}

/** What became of asking for a place. */
export interface RatePlace {
  readonly isTaken: boolean;
  /** How long until the next one is free, ms; 0: there is one now. */
  readonly nextMs: number;
}

/** What an engine can do. A claim is tested by the conformance suite; what is asked for and not claimed fails at start-up. */
export interface EngineFeatures {
  /** Acknowledged messages survive the end of this process. */
  readonly durable: boolean;
  readonly orderedByKey: boolean;
  /** Several processes share one engine. */
  readonly multiProcess: boolean;
  /** A new group may read what was written before it, and so may `history`. */
  readonly replay: boolean;
  /** Each partition may be subscribed alone in broadcast mode: what inboxes are made of. */
  readonly partitionedBroadcast: boolean;
  /** Delayed messages without the bus's help. */
  readonly nativeDelay: boolean;
  /** Of messages with one id and key it takes the first, and answers for the others as if it had taken them. */
  readonly dedupes: boolean;
  /** Transactional subscriptions. Where that depends on the brokers it is false until the engine has started. */
  readonly transactions: boolean;
  /** Whether `members` can tell who reads in a group. */
  readonly countsMembers: boolean;
  /** Handlers may have a rate over all processes: `takePlace`. */
  readonly globalRates: boolean;
}

/** What the bus passes to `Engine.start`. An engine that is already running ignores it. */
export interface EngineStartOptions {
  /** The application's logger. A `logger` in the engine's own options takes precedence. */
  readonly logger?: Logger;
  /** If this start fails, the caller will retry: the engine keeps the process alive until it is closed. */
  readonly willRetry?: boolean;
}

/** Thrown by engines as `TrunklineError` with `ENGINE_UNAVAILABLE` (retriable) or `ENGINE_REFUSED` (not). */
export interface Engine {
  readonly name: string;
  readonly features: EngineFeatures;
  /** Largest value of a message, bytes. */
  readonly messageBytesMax: number;
  /**
   * A group that `members` has shown empty for so long has none, ms. Missing: as long as a group of Kafka may need to find
   * itself again. 0: the first answer is right.
   */
  readonly emptyGroupMs?: number;
  /** True if `start` may be called again after it rejected, and `close` aborts it. `connectInBackground` needs that. */
  readonly canRetryStart?: boolean;
  /** True if `features.transactions` is known only after `start`, because it depends on the brokers. */
  readonly negotiatesTransactions?: boolean;
  /** True if the engine calls `deliver` in a clean async context of its own for each delivery. */
  readonly isolatesDeliveries?: boolean;
  /** Connects. Rejects when the engine cannot be reached within its connect timeout. */
  start(options?: EngineStartOptions): Promise<void>;
  /** Makes the channels that are missing. They are usable when this resolves. */
  ensure(channels: readonly ChannelSpec[]): Promise<void>;
  /**
   * Resolves once the engine is answerable for all of them; rejects when it is not known to be for at least one: with
   * `PublishFailed` when it knows which (it is answerable for the others then). Messages with one key keep the order in
   * which they were given, over several calls too, also when these are not awaited one by one.
   */
  publish(messages: readonly OutgoingMessage[]): Promise<void>;
  /** Resolves when the subscription reads: what is published afterwards will be delivered. */
  subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription>;
  /** Who reads a channel in a group now, in all processes. Rejects with `UNSUPPORTED` without `countsMembers`. */
  members(channel: string, group: string): Promise<number>;
  /**
   * Messages of a channel that a group has not acknowledged, or has not told the engine of yet. Asks the engine: for who
   * looks now and then. Offsets without a message (of transactions) may count.
   */
  lag(channel: string, group: string): Promise<number>;
  /**
   * The number of partitions of a channel, which may be cached; 0 if the channel does not exist. An engine that has this
   * method and no `nativeDelay` gets a delay log for each queue instead of a shared one.
   */
  partitionCount?(channel: string): Promise<number>;
  /** Takes a place of a rate if one is free. Only of engines that claim `globalRates`. */
  takePlace?(rate: GlobalRate): Promise<RatePlace>;
  /** Its own client, for `bus.native`. Throws `CLOSED` before `start` and after `close`. Missing: it stands on none. */
  native?(): object;
  /** Sends what waits and lets what is in flight finish; closes every subscription. */
  close(): Promise<void>;
}
