import { type Clock, EMPTY_BYTES, type Timer, soon } from '@trunkline/kernel';
import type { Delivery, OwnedPartition } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';

/**
 * How often to check that this process still owns the partition, while requests wait to start. An engine does not
 * report when it revokes an `OwnedPartition`.
 */
const POLL_MS = 50;
/**
 * The headers of a placeholder delivery. They mark it as a recorded copy, so that wrappers around the engine do not
 * take it for a request.
 */
const HEADERS = new Map([[HEADER.recorded, EMPTY_BYTES]]);

interface Waiter {
  readonly partition: OwnedPartition;
  readonly run: () => Promise<void>;
  readonly giveBack: () => void;
}

/**
 * Ensures that a call with `partitions: 1` runs on only one responder at a time: the owner of that partition. For each
 * routed request, a placeholder delivery is inserted into the partition, and the request runs when the engine delivers
 * it. The engine then treats the run as one of the partition's, and moves the partition only between runs.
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

  /**
   * For `SubscriptionOptions.assigned`. Only partition 0 is the lock. A channel that was created before its contract
   * set `partitions: 1` may have more.
   */
  readonly assigned = (partition: OwnedPartition): void => {
    if (partition.partition !== 0) return;
    this.#partition = partition;
    soon(this.onAcquired);
  };

  /**
   * Queues a request behind the lock. Calls `run`, which must not reject, when the engine delivers the request's
   * placeholder. Calls `giveBack` instead if this process does not own the partition, or loses it first.
   */
  enter({ channel, offset, timestampMs }: Delivery, run: Waiter['run'], giveBack: Waiter['giveBack']): void {
    const partition = this.#partition;
    if (partition?.isOwned !== true) return giveBack();
    const insertion = { partition, run, giveBack };
    this.#waiting.add(insertion);
    const position = { channel, partition: 0, offset, timestampMs };
    partition.insert({ ...position, key: null, value: null, headers: HEADERS, attempt: 1, insertion });
    this.#watch();
  }

  /**
   * If the delivery is a placeholder that `enter` has inserted, runs its request. Returns undefined for any other
   * delivery.
   */
  deliver({ insertion }: Delivery): Promise<void> | undefined {
    const waiter = insertion as Waiter;
    return this.#waiting.delete(waiter) ? waiter.run() : undefined;
  }

  /** Returns the requests that have not started to their router, which finds another responder. */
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
