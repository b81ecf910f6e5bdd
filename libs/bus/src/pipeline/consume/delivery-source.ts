import type { ChannelSpec, Deliver, Delivery, Subscription, SubscriptionOptions } from '../../core/engine.js';
import type { Blockers } from './health/blockers.js';
import type { DeliveryTracker } from './delivery-tracker.js';

/** Supplies a worker with the jobs of one store. */
export interface DeliverySource {
  /** The channels that must exist before `subscribe`. */
  readonly channels: readonly ChannelSpec[];
  /**
   * Where the engine creates channels, the dead-letter channel is created by its first dead letter. A queue must not set
   * it: pattern subscribers of every release recognize a queue by that channel. Default: false.
   */
  readonly defersDeadLetters?: boolean;
  /** The queue that it shares with other groups. The store counts their workers together. */
  readonly sharedQueue?: string | undefined;
  readonly tracker?: DeliveryTracker | undefined;
  /** Returns a promise if it deals with a delivery itself, which the handler then does not receive. */
  readonly divert?: (delivery: Delivery, report: { readonly blockers: Blockers }) => Promise<void> | undefined;
  /** Runs before each attempt to subscribe. */
  readonly prepare?: () => Promise<void> | void;
  readonly subscribe: (options: SubscriptionOptions, deliver: Deliver) => Promise<Subscription>;
  /** The number of jobs that are due and unfinished. Default: the engine's lag of the group. */
  readonly lag?: () => Promise<number>;
}

/** The source of a worker, which is known only once the engine is connected. */
export interface SourceChoice {
  /** Undefined until `choose` has resolved. */
  readonly current: DeliverySource | undefined;
  /** The kinds of job that the worker handles. Absent for a schedule. */
  readonly kinds?: { readonly names: readonly string[] };
  /** May be called again, and then may choose differently. */
  choose(): Promise<void>;
}
