import type { Delivery, FinishingDeliveries } from '../../core/engine.js';
import type { DeliveredMessage } from '../../core/messages/message.js';

export interface CommitListener {
  /** The group has committed the messages of a partition before `offset`. */
  committedUpTo(channel: string, partition: number, offset: number): void;
  /** For health: why it cannot act on a commit. */
  readonly problem: () => string | undefined;
  close(): void;
}

/** Follows the deliveries of a pipeline, for a tracked queue. A method rejects with `RetryLater` to request a redelivery. */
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
  /** Whether the job must not start, although `run` has been called. */
  withholds?(delivery: Delivery): boolean;
  /** Never rejects. */
  retrying(delivery: Delivery, reason: unknown, maxAttempts: number, delayMs: number): Promise<void>;
  /** The time that decides whether a job has expired. Never rejects. Default: that of this process. */
  nowMs?(): number | Promise<number>;
  expired(delivery: Delivery): Promise<void>;
  /** Called after the dead letter is written. */
  failed(delivery: Delivery, reason: unknown, maxAttempts: number): Promise<void>;
}
