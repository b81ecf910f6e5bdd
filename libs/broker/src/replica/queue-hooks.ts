import type { Offset } from '@trunkline/kernel';
import type { AppendInfo } from '@trunkline/broker-log';
import type { RecordBatch } from '@trunkline/kafka-records';

/** Lets the job store take part in the appends and deletions of a queue's leader. */
export interface QueueHooks {
  /** Throws an ApiError if a producer's batch must be rejected. */
  admit(batch: RecordBatch): void;
  /** Called inside the append of a producer's batch or a transaction marker, before followers are notified. */
  appended(): void;
  /** Whether it is known by now that every record of a new batch became a job. */
  hasAdded(batch: AppendInfo): boolean;
  /** Resolves once the queue needs nothing below `offset`. Rejects with an ApiError if it still does. */
  release(offset: Offset): Promise<void>;
}
