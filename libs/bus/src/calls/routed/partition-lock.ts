import { type Clock, EMPTY_BYTES, type Timer, soon } from '@trunkline/kernel';
import type { Delivery, OwnedPartition } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';

/** An engine does not announce a revocation, so ownership is polled while requests wait. */
const POLL_MS = 50;
/** Tells wrappers of the engine that a placeholder is not a request. */
const HEADERS = new Map([[HEADER.recorded, EMPTY_BYTES]]);

interface Waiter {
  readonly partition: OwnedPartition;
  readonly run: () => Promise<void>;
  readonly giveBack: () => void;
}

/**
 * Keeps a call with `partitions: 1` on one responder: the owner of that partition. Each routed request runs as the
 * delivery of a placeholder that is inserted there, so the partition moves only between runs.
 */
export class PartitionLock {
  readonly #waiting = new Set<Waiter>();
  #partition: OwnedPartition | undefined;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly onAcquired: () => void,
  ) {}

  get isHeld(): boolean {
    return this.#partition?.isOwned === true;
  }

  /** For `SubscriptionOptions.assigned`. A channel that existed before its contract may have further partitions. */
  readonly assigned = (partition: OwnedPartition): void => {
    if (partition.partition !== 0) return;
    this.#partition = partition;
    soon(this.onAcquired);
  };

  /** Calls `run`, which must not reject, or `giveBack` if the partition is revoked first. */
  enter({ channel, offset, timestampMs }: Delivery, run: Waiter['run'], giveBack: Waiter['giveBack']): void {
    const partition = this.#partition;
    if (partition?.isOwned !== true) return giveBack();
    const insertion = { partition, run, giveBack };
    this.#waiting.add(insertion);
    const position = { channel, partition: 0, offset, timestampMs };
    partition.insert({ ...position, key: null, value: null, headers: HEADERS, attempt: 1, insertion });
    this.#watch();
  }

  /** Runs the request of a placeholder. Returns undefined for any other delivery. */
  deliver({ insertion }: Delivery): Promise<void> | undefined {
    const waiter = insertion as Waiter;
    return this.#waiting.delete(waiter) ? waiter.run() : undefined;
  }

  /** Gives back the requests that have not started. */
  close(): void {
    this.#timer?.cancel();
    this.#partition = undefined;
    for (const waiter of this.#waiting) this.#giveBack(waiter);
  }

  #watch(): void {
    if (this.#waiting.size === 0) return;
    this.#timer ??= this.clock.after(POLL_MS, () => {
      this.#timer = undefined;
      for (const waiter of this.#waiting) if (!waiter.partition.isOwned) this.#giveBack(waiter);
      this.#watch();
    });
  }

  #giveBack(waiter: Waiter): void {
    this.#waiting.delete(waiter);
    waiter.giveBack();
  }
}
