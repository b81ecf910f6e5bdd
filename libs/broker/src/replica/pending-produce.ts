import { ApiError } from '@trunkline/kernel';
import { type Purgatory, DelayedRequest, type WaitingConnection } from './purgatory.js';
import type { CommitWaiter } from './uncommitted.js';

/**
 * The minimum wait. A client's timeout is meant for replication, so a shorter one does not cut the local flush short.
 */
const FLUSH_WAIT_MS_MIN = 1000;

export interface ProduceWait {
  readonly timeoutMs: number;
  /** Every partition of the request. */
  readonly partitions: () => readonly ProducedPartition[];
  readonly done: () => void;
}

/**
 * A produce whose batches are appended but not all committed (Kafka's DelayedProduce).
 *
 * It completes when every partition has a result, or on timeout. The remaining partitions then get REQUEST_TIMED_OUT,
 * although their batches are in the log and may still be committed.
 */
export class PendingProduce extends DelayedRequest {
  #waiting = 0;
  #partitions: () => readonly ProducedPartition[] = () => [];
  #done: (() => void) | undefined;

  /** Whether no partition is waiting. */
  get isDone(): boolean {
    return this.#waiting === 0;
  }

  /** Calls `done` once: in the tick of the last commit, after the timeout, or immediately if the purgatory is full. */
  wait(delayed: Purgatory, connection: WaitingConnection, { timeoutMs, partitions, done }: ProduceWait): void {
    this.#partitions = partitions;
    this.#done = done;
    if (!delayed.enter(this, Math.max(timeoutMs, FLUSH_WAIT_MS_MIN), connection)) this.expire();
  }

  expire(): void {
    for (const partition of this.#partitions()) if (partition.isWaiting) partition.settle('REQUEST_TIMED_OUT');
  }

  abandon(): void {
    this.expire();
  }

  /** Keeps waiting: the batches are in the log, and will be durable soon. */
  stop(): void {}

  /** Adjusts the number of waiting partitions. */
  count(by: 1 | -1): void {
    this.#waiting += by;
    if (this.#waiting > 0 || this.#done === undefined) return;
    this.leave();
    this.#done();
    this.#done = undefined;
  }
}

/** The append result and the outcome of one partition of a produce. */
export class ProducedPartition implements CommitWaiter {
  baseOffset = -1;
  logAppendTimeMs = -1;
  logStartOffset = -1;
  /** The name of the Kafka error, if any. */
  error: string | undefined;
  #isWaiting = false;

  constructor(
    readonly index: number,
    private readonly produce: PendingProduce,
  ) {}

  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Makes the produce wait for this partition. The first outcome counts. */
  expect(): void {
    this.#isWaiting = true;
    this.produce.count(1);
  }

  committed(): void {
    if (this.#isWaiting) this.settle(undefined);
  }

  failed(reason: Error): void {
    if (this.#isWaiting) this.settle(reason instanceof ApiError ? reason.code : 'KAFKA_STORAGE_ERROR');
  }

  settle(error: string | undefined): void {
    this.error = error;
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    this.produce.count(-1);
  }
}
