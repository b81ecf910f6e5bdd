import type { LetterPosition } from '@trunkline/job-store';
import type { Delivery, FinishingDeliveries } from '../../core/engine.js';
import type { DeliveredMessage } from '../../core/messages/message.js';

export interface CommitListener {
  /** Called when the group has committed the messages of a partition before `offset`. */
  committedUpTo(channel: string, partition: number, offset: number): void;
  /** For health: why the outcomes of committed jobs cannot be recorded. */
  readonly problem: () => string | undefined;
  close(): void;
}

/**
 * Records the state of jobs in their store as they pass through a delivery pipeline. A method rejects with `RetryLater`
 * to request a redelivery.
 */
export interface DeliveryTracker {
  /** The deliveries whose completion is being stored. */
  readonly finishing?: FinishingDeliveries;
  /** Follows the commits of a transactional worker. */
  readonly commits?: CommitListener;
  /** Resolves with false if the message must be acknowledged without running. */
  admit(delivery: Delivery): true | Promise<boolean>;
  /** Calls `handle` unless the job has been cancelled. Resolves with false if it was, before or during the call. */
  run(message: DeliveredMessage, handle: () => unknown): Promise<boolean>;
  /** Whether the store confirms that this process still has the job. Never rejects. */
  holds?(delivery: Delivery): Promise<boolean>;
  /**
   * Whether a job that has waited in a batch must go back to its store instead of starting, because its tenant was
   * slowed meanwhile.
   */
  withholds?(delivery: Delivery): boolean;
  /** Whether the next run of a job must begin in its store, which applies its tenant's limits and labels its output. */
  needsNewLease?(delivery: Delivery): boolean;
  /** Called when a job must wait for a batch slot before its `run`, so that its tenant's rate counts from that run. */
  markWaiting?(delivery: Delivery): void;
  /** Records a failed attempt that will be retried after `delayMs`. Never rejects. */
  markRetrying(delivery: Delivery, reason: unknown, maxAttempts: number, delayMs: number): Promise<void>;
  /** The store's time, which decides whether a job has expired. Never rejects. Default: the time of this process. */
  nowMs?(): number | Promise<number>;
  markExpired(delivery: Delivery): Promise<void>;
  /** Called after the dead letter is written. The message is then acknowledged, as after a success. */
  markFailed(delivery: Delivery, reason: unknown, maxAttempts: number, letter?: LetterPosition): Promise<void>;
}
