import type { PermitUpdate, Runtime } from '@trunkline/kernel';
import type { JobStore } from './job-store.js';
import type { EngineAdmin } from './admin.js';
import type { CallRouting } from './calls.js';
import type { ListedChannel } from './channels.js';

/**
 * Everything that differs between engines. A capability is present or absent. The conformance suite tests each one, and
 * a handler that needs an absent one fails at start-up.
 *
 * Its functions do not depend on `this`, so the object can be copied with a spread.
 */
export interface ServerCapabilities {
  /** The maximum size of a message value. */
  readonly maxMessageBytes: number;
  /** Where it stores messages, such as `kafka://host:9092`, without credentials. An outbox labels its rows by it. */
  readonly address?: string;
  /** The id that its servers report, under any address. Undefined while it is unknown. It does no I/O. */
  readonly clusterId?: () => string | undefined;
  /** @internal Two engines that resolve with the same string at the same time store their messages in one place. */
  readonly storageId?: () => Promise<string | undefined>;
  /** @internal Its servers run in this process. `dataDir` is an absolute path, and absent if they use only memory. */
  readonly embedded?: { readonly dataDir?: string };
  /** Acknowledged messages survive a restart of this process. */
  readonly durable?: true;
  /** Several processes share one engine. */
  readonly multiProcess?: true;
  /** The engine delays messages itself (`notBeforeMs`), without the bus's delay logs. */
  readonly nativeDelay?: true;
  /** The engine stores only the first of several messages with the same id and key, and acknowledges the others. */
  readonly dedupes?: true;
  /** Transactional subscriptions. */
  readonly transactions?: true;
  /** `SubscriptionOptions.assigned`. Without it, a redriven event returns to its topic, where other groups skip it. */
  readonly insertsDeliveries?: true;
  /** `LeaseMode` in the orders `key` and `none`. */
  readonly leases?: true;
  /** The `leaseMs` that it applies to a handler without one. Default: 60,000. */
  readonly defaultLeaseMs?: number | undefined;
  /** The server keeps the state of each job. Without it, the bus builds queues from logs. */
  readonly jobs?: JobStore;
  /** The server routes requests. Without it, a request belongs to the responder that owns its partition. */
  readonly calls?: CallRouting;
  /** The server is Apache Kafka or a compatible service, so no upgrade adds the capabilities that are absent. */
  readonly thirdPartyBroker?: {
    /** How long a subscriber or worker may block before it loses its partitions, whatever its `leaseMs`. */
    readonly sessionMs: number;
    /** The age at which a channel deletes even unfinished jobs, or `Infinity`. It queries the server. */
    readonly retentionMs: (channel: string) => Promise<number>;
  };
  /** Rate limits across all processes. */
  readonly rates?: GlobalRates;
  /** Concurrency limits across all processes. */
  readonly permits?: GlobalPermits;
  /** Counts the members of groups. A call without a responder then fails before its timeout. */
  readonly members?: GroupMembers;
  /**
   * The number of messages in a channel that a group has not committed. It queries the server, so call it only
   * periodically. Offsets without a message, such as transaction markers, may be counted.
   */
  readonly lag?: (channel: string, group: string) => Promise<number>;
  /**
   * The timestamp of the oldest message that `lag` counts, or undefined if there is none. It may be that of an earlier
   * message if the group's position is not exact. It does not apply to queues of the job store.
   */
  readonly oldestUnfinished?: (channel: string, group: string) => Promise<number | undefined>;
  /**
   * The number of partitions of a channel, which may be cached; 0 if the channel does not exist. An engine that has this
   * and no `nativeDelay` gets a delay log for each queue instead of a shared one.
   */
  readonly partitionCount?: (channel: string) => Promise<number>;
  /** Whether a group has stored a position in any partition of a channel. */
  readonly hasPosition?: (channel: string, group: string) => Promise<boolean>;
  /** For engines whose ACLs may let a process read a channel and commit positions, but not write to it. */
  readonly groupNotes?: GroupNotes;
  /**
   * Whether this process cannot reach the server of a partition, while it can reach another. It is called for every
   * request, and must not do I/O.
   */
  readonly isCutOff?: (channel: string, partition: number) => boolean;
  /**
   * The channels that this process may see, in any order. Subscribing to a pattern needs it. Without `isExact`, an engine
   * may use a cheaper source that lacks some new channels.
   */
  readonly listChannels?: (options?: { readonly isExact?: boolean }) => Promise<readonly ListedChannel[]>;
  /** Whether `listChannels` would name the channel, at the cost of one lookup. An engine with `jobs` needs it. */
  readonly hasChannel?: (channel: string) => Promise<boolean>;
  /**
   * Rejects with `ENGINE_REFUSED` unless this process may write to the channel. For a server with ACLs that cannot check
   * the target of a seal itself.
   */
  readonly requireWrite?: (channel: string) => Promise<void>;
  /** Whether ACLs forbid this process to read an existing channel. For an engine whose subscriptions would keep retrying. */
  readonly isReadDenied?: (channel: string) => Promise<boolean>;
  /** `ensure` creates missing channels. Otherwise it only checks them, and the bus passes all its channels at start. */
  readonly createsChannels?: true;
  /** For an engine in a test, where no owner runs: `ensure` also creates the topics that have `external: true`. */
  readonly createsExternalChannels?: true;
  /** The engine learns further capabilities from its server in `start`, so the bus checks its handlers only then. */
  readonly negotiates?: true;
  /** `start` may be called again after it rejected, and `close` aborts it. `connectInBackground` needs that. */
  readonly retriableStart?: true;
  /** For how long the bus retries the set-up of a start, and of a first send, during an outage. Default: one attempt. */
  readonly setUpTimeouts?: { readonly connectMs: number; readonly deliveryMs: number };
  /**
   * Lets the bus pass root and cause ids from a handler to its sends, and announce its host. An engine that has it must
   * call `deliver` in a clean async context of its own for each delivery.
   */
  readonly runtime?: Runtime;
  /** @internal Views bytes as a `Buffer`, so that codecs and handlers get the same class however the bytes arrived. */
  readonly asBuffer?: (bytes: Uint8Array, channel: string) => Uint8Array;
  /** How long it retries a send, if the user has set that. A shutdown then waits at least as long. */
  readonly deliveryTimeoutMs?: number | undefined;
  /** Called when the bus starts to close, so that the engine can log what the shutdown is waiting for. */
  readonly shutdownStarted?: () => void;
  /**
   * For health: the rejection of a full server, while the engine is retrying that send. If the send finally fails, its
   * error must be `ENGINE_UNAVAILABLE` with the details `{ isServerFull: true }`.
   */
  readonly whyFull?: () => string | undefined;
  /**
   * For health: which server that sends need is unreachable, and why. It must not do I/O. The engine must notice the end
   * of the outage without a further send.
   */
  readonly whyUnreachable?: () => string | undefined;
  readonly admin?: EngineAdmin;
}

export interface GlobalRates {
  /** Acquires a permit if one is available. */
  readonly acquire: (rate: GlobalRate) => Promise<RatePermit>;
}

export interface GlobalPermits {
  /** With `endsWithProcess`, the permits of a disconnected holder last at least this long after its last update. */
  readonly graceMs?: number;
  /** Resolves with the number of further permits that the holder gets. */
  readonly update: (update: GlobalConcurrency) => Promise<number>;
}

/** A short string that is stored with a group's position in a channel. It expires when the position does. */
export interface GroupNotes {
  /** The maximum length of a note. */
  readonly maxBytes: number;
  /** Resolves with undefined if the group has no position in the channel. */
  readonly read: (channel: string, group: string) => Promise<string | undefined>;
  /** It also moves the position, so use it only for a group that consumes nothing. */
  readonly write: (channel: string, group: string, note: string) => Promise<void>;
}

export interface GroupMembers {
  /** The current number of members of a group, in all processes. */
  readonly count: (channel: string, group: string) => Promise<number>;
  /**
   * How long `count` must report 0 before a group is considered empty. Default: the time that a Kafka group may need to
   * re-form. 0 means that the first result is reliable.
   */
  readonly emptyGroupMs?: number;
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
  /** The permits also return once the process has been disconnected for the engine's grace period. An engine may ignore it. */
  readonly endsWithProcess?: boolean;
}

/** The result of requesting a rate-limit permit. */
export interface RatePermit {
  readonly isAcquired: boolean;
  /** Milliseconds until the next permit is available; 0 if one is available now. */
  readonly nextMs: number;
}
