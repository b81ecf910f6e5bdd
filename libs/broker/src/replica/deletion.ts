import { ApiError, type Offset } from '@trunkline/kernel';
import type { TopicConfig } from '@trunkline/broker-metadata';
import { DelayedRequest } from './purgatory.js';
import type { PartitionWatcher } from './partition-types.js';

/** The offset that stands for the high watermark in DeleteRecords. */
const WATERMARK = -1;

/** What a deletion needs to know of its partition. */
export interface DeletablePartition {
  readonly name: string;
  readonly topic: string;
  readonly highWatermark: Offset;
  readonly config: TopicConfig;
}

/**
 * The log start after deleting everything below `before` (-1: the high watermark). Throws as `Partition.deleteRecords`
 * does.
 */
export function deletionStart({ name, topic, highWatermark, config }: DeletablePartition, before: Offset): Offset {
  if (config.compacts && !config.deletes) {
    throw new ApiError('POLICY_VIOLATION', `${topic} is compacted only: its records cannot be deleted`);
  }
  const start = before === WATERMARK ? highWatermark : before;
  if (start >= 0 && start <= highWatermark) return start;
  throw new ApiError(
    'OFFSET_OUT_OF_RANGE',
    `offset ${before} is out of range for ${name}, whose high watermark is ${highWatermark}`,
  );
}

/** The partition that a pending deletion watches. */
export interface DeletingPartition {
  readonly name: string;
  readonly lowWatermark: Offset;
  mustLead(): void;
  watch(watcher: PartitionWatcher, asFollower: boolean): void;
  unwatch(watcher: PartitionWatcher): void;
}

interface Settle {
  readonly resolve: (lowWatermark: Offset) => void;
  readonly reject: (reason: unknown) => void;
}

/**
 * A deletion that is done on the leader and waits for the in-sync followers (Kafka's DelayedDeleteRecords). Each
 * follower reports its log start with its next fetch.
 */
export class PendingDeletion extends DelayedRequest implements PartitionWatcher {
  #settle: Settle | undefined;

  constructor(
    private readonly partition: DeletingPartition,
    private readonly start: Offset,
  ) {
    super();
  }

  get isDone(): boolean {
    return this.partition.lowWatermark >= this.start;
  }

  /**
   * Resolves when the deletion is complete, and rejects on timeout or a leader change. Call it after entering the
   * purgatory.
   */
  settled(): Promise<Offset> {
    this.partition.watch(this, true);
    return new Promise((resolve, reject) => (this.#settle = { resolve, reject }));
  }

  moved(): void {
    try {
      this.partition.mustLead();
    } catch (reason) {
      this.#end(({ reject }) => reject(reason));
      return;
    }
    if (this.isDone) this.#end(({ resolve }) => resolve(this.partition.lowWatermark));
  }

  expire(): void {
    const why = `not all in-sync replicas of ${this.partition.name} have deleted up to offset ${this.start}`;
    this.#end(({ reject }) => reject(new ApiError('REQUEST_TIMED_OUT', why)));
  }

  abandon(): void {
    this.expire();
  }

  stop(): void {
    if (this.leave()) this.expire();
  }

  #end(settle: (settle: Settle) => void): void {
    this.leave();
    this.partition.unwatch(this);
    if (this.#settle !== undefined) settle(this.#settle);
    this.#settle = undefined;
  }
}
