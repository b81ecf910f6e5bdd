import type { Contract } from '../../core/contracts/contract.js';
import type {
  ChannelSpec,
  Deliver,
  Delivery,
  DeliveryOrder,
  FinishingDeliveries,
  Subscription,
  SubscriptionMode,
  SubscriptionOptions,
} from '../../core/engine.js';
import type { HandlerHealth } from '../../core/monitoring/health.js';
import type { GroupRedrives } from '../redrives/group-redrives.js';
import type { SourceChoice } from './delivery-source.js';
import type { HandlerLimits } from './limits/handler-limits.js';
import type { KindBreakers } from './limits/kind-breakers.js';
import type { SharedLease } from './limits/shared-lease.js';
import type { BatchScheduler } from './batches/batch-scheduler.js';
import type { HandlerObserver } from './delivery/handler-observer.js';

/** Describes the subscription of a consumer. Do not build it with spreads, in which a misspelt key compiles. */
export interface ConsumerSpec {
  readonly name: string;
  readonly channel: string;
  /** Set if it runs a handler of the application. */
  readonly observer?: HandlerObserver;
  /** Further channels whose messages start first. */
  readonly preferred?: readonly string[] | undefined;
  readonly mode: SubscriptionMode;
  readonly order: DeliveryOrder;
  readonly concurrency: number;
  readonly from: 'earliest' | 'latest';
  /** The handler did not set `from`, so a new group warns if it starts with earlier messages. */
  readonly isFromDefault?: boolean;
  /** When its pattern was registered, which may be before this topic was found. Default: now. */
  readonly registeredMs?: number | undefined;
  readonly transactional?: boolean;
  /**
   * Whether unfinished messages go to another process when their partition is revoked. Their signals are then aborted.
   */
  readonly isRedelivered?: boolean;
  /** See `SubscriptionOptions`. */
  readonly isWork?: boolean;
  /** See `SubscriptionOptions`. */
  readonly hasCallers?: boolean;
  /** For a subscriber or worker. Its `capacity` replaces `concurrency`. */
  readonly limits?: HandlerLimits;
  /** For a handler with the option `batch`. */
  readonly batches?: BatchScheduler | undefined;
  /** For a handler with the option `breaker`. */
  readonly breaker?: KindBreakers | undefined;
  /** For a subscriber: reports which kinds of event it handles and skips. */
  readonly eventKinds?: { health(): Pick<HandlerHealth, 'eventKinds' | 'skippedKinds'> } | undefined;
  /** For the consumer of a schedule's ticks: when the schedule is due. */
  readonly recurrence?: { readonly text: string; next(afterMs: number): number | undefined } | undefined;
  /** The deliveries that the handler acknowledged without running application code. They do not count as handled. */
  readonly ignored?: WeakSet<Delivery> | undefined;
  /** A limit that it shares with other handlers. */
  readonly slots?: { readonly stalledMs: number } | undefined;
  readonly lease?: SharedLease;
  /** See `SubscriptionOptions`. */
  readonly finishing?: FinishingDeliveries | undefined;
  /**
   * For a responder in a group: creates its subscription, which is opened next. Returns undefined if the engine does not
   * route requests.
   */
  readonly route?:
    | ((options: SubscriptionOptions, deliver: Deliver) => (Subscription & { open(): Promise<void> }) | undefined)
    | undefined;
  /** Runs no application code, so it keeps reading until the bus closes. */
  readonly isTable?: boolean;
  /** For a table: why it cannot be used. */
  readonly problem?: () => Error | undefined;
  /** For a responder: the notice for health while it is overloaded. */
  readonly notice?: () => string | undefined;
  /** See `SubscriptionOptions`. */
  readonly recreated?: (channel: string) => void;
  /** See `SubscriptionOptions`. */
  readonly resumed?: SubscriptionOptions['resumed'];
  /** For a worker: where its jobs come from. `channels` and `finishing` depend on it. */
  readonly source?: SourceChoice | undefined;
  /** Channels that must exist before it consumes. */
  readonly channels: readonly ChannelSpec[];
  /** The channel that it writes. If `channels` lacks it, the first dead letter creates it. */
  readonly deadLetters?: ChannelSpec;
  /** For a subscriber. */
  readonly redrives?: GroupRedrives | undefined;
  /** For a failure hook: its queue. */
  readonly failuresOf?: Contract;
  /** The group of its global rate or concurrency limit. */
  readonly permitGroup?: string | undefined;
  /** Calls whose cancellations it needs. */
  readonly control?: readonly string[];
  /** Further options of its handler, which the process announces. */
  readonly settings?: Readonly<Record<string, number | undefined>>;
  /** For a responder: only the owner of the call's one partition responds, and keeps it until its runs have ended. */
  readonly isExclusive?: boolean;
  /** Runs before it subscribes, for example to open the inbox that a stream responder needs. */
  readonly prepare?: () => Promise<void> | void;
}
