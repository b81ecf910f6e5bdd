import type { ChannelSpec, Deliver, Delivery, Subscription, SubscriptionOptions } from '../../core/engine.js';
import type { Blockers } from './health/blockers.js';
import type { DeliveryTracker } from './delivery-tracker.js';

/** Supplies a worker with the jobs of one store. */
export interface DeliverySource {
  /** The channels that must exist before `subscribe`. */
  readonly channels: readonly ChannelSpec[];
  /**
   * Whether the dead-letter channel is created only by the first dead letter, on engines that create channels. The
   * source of a queue must not set this, because pattern subscribers of every release recognize a queue by that
   * channel. Default: false.
   */
  readonly defersDeadLetters?: boolean;
  /**
   * Set if several groups take their jobs from one queue of the store: the name of that queue. The store counts the
   * workers of those groups together.
   */
  readonly sharedQueue?: string | undefined;
  readonly tracker?: DeliveryTracker | undefined;
  /**
   * Sees each delivery before the pipeline does. Returns a promise if the source deals with the delivery itself, as
   * with a job that is not yet due. The handler then does not receive the delivery.
   */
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
  /** Decides which store has the queue, and sets `current`. A later call may choose another store. */
  choose(): Promise<void>;
}
