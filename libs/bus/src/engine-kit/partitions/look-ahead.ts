import type { Clock, Timer } from '@trunkline/kernel';
import type { LookAheadAccount } from '../../core/port/look-ahead.js';
import type { Entry, PartitionQueue } from './partition-queue.js';
import { EntryList } from './entry-list.js';
import type { ParkedKey } from './parked-keys.js';
import type { DispatcherOptions, PartitionLog } from './types.js';

/** Parked messages that were read again take this share of the look-ahead, so that fetching continues beside them. */
const REREAD_SHARE = 0.25;
/** A partition that is at a limit for less time is not stalled: short retries clear by themselves. */
const STALL_AFTER_MS = 5_000;
/** One count of the unfinished keys admits at most this many further offsets. */
const OFFSETS_PER_COUNT = 1_000;
/** A message is copied after it has been here for one or two such periods. Most finish sooner, and need no copy. */
const DETACH_PERIOD_MS = 200;
/** A reader may pass a partition's own limit by this much, so that it seldom has to discard what it has fetched. */
const OVERSHOOT_BYTES = 8_388_608;

/** The limits on the unfinished messages of a dispatcher's partitions. */
export class LookAhead {
  readonly #maxCount: number;
  readonly #maxTotalBytes: number;
  readonly #maxParked: number;
  readonly #isRequests: boolean;
  readonly #summaryCapacity: PartitionLog['summaryCapacity'];
  readonly #account: LookAheadAccount | undefined;
  readonly #clock: Clock;
  readonly #detaches: boolean;
  #detachTimer: Timer | undefined;

  /** `recheck` is called when the process's budget may have space for a partition again. */
  constructor(
    options: DispatcherOptions,
    private readonly partitions: ReadonlyMap<PartitionQueue, unknown>,
    recheck: (queue: PartitionQueue) => void,
  ) {
    this.#maxCount = options.lookAheadMax ?? 1_000;
    this.#maxTotalBytes = options.lookAheadBytesMax ?? 67_108_864;
    this.#maxParked = options.maxParkedMessages ?? 250_000;
    this.#isRequests = options.requeue !== undefined;
    this.#summaryCapacity = options.log?.summaryCapacity;
    this.#clock = options.clock;
    this.#detaches = options.isLogInMemory !== true;
    this.#account = options.lookAhead?.open(() => {
      for (const queue of partitions.keys()) if (queue.isActive) recheck(queue);
    });
  }

  /** Creates the list of a partition's messages, which count against the process's budget. */
  createList(): EntryList<PartitionQueue> {
    return new EntryList(this.#account);
  }

  /**
   * Call when a message was added. Its bytes are views of a buffer that holds a whole response, and perhaps those of other
   * subscriptions. The budget counts only its own bytes, so it must not retain that buffer for long.
   */
  detachLater(): void {
    if (this.#detachTimer !== undefined || !this.#detaches) return;
    this.#detachTimer = this.#clock.after(DETACH_PERIOD_MS, () => {
      this.#detachTimer = undefined;
      for (const { entries } of this.partitions.keys()) if (entries.detachOld()) this.detachLater();
    });
  }

  close(): void {
    this.#detachTimer?.cancel();
    this.#account?.close();
  }

  /** Whether a partition uses at least `fraction` of the capacity that its retries leave. */
  isFilled(queue: PartitionQueue, fraction: number): boolean {
    // The previous owner held these messages within the same limits.
    if (queue.isRestoring) return false;
    const { entries, retrying, retryingBytes, retryingMemoryBytes } = queue;
    const count = this.#isRequests ? entries.count - queue.running : entries.count;
    if (count - retrying >= (this.#maxCount - retrying) * fraction) return true;
    if (entries.bytes - retryingBytes >= (this.#maxBytes - retryingBytes) * fraction) return true;
    if (queue.parked.count >= this.#maxParked) return true;
    // Running messages are left out, so that a small budget lowers neither the concurrency nor the size of batches.
    const waitingBytes = entries.memoryBytes - queue.runningMemoryBytes - retryingMemoryBytes;
    if (waitingBytes < (this.#budgetBytes - retryingMemoryBytes) * fraction) return false;
    this.#account?.recheckLater();
    return true;
  }

  /** See `AssignedPartition.spareBytes`. */
  spareBytes({ entries, runningMemoryBytes }: PartitionQueue): number {
    const inBudget = this.#budgetBytes - (entries.memoryBytes - runningMemoryBytes);
    return Math.min(inBudget, this.#maxBytes + OVERSHOOT_BYTES - entries.bytes);
  }

  /** A fetch may deliver far more than the look-ahead. Starting them all could leave more retries than a commit can name. */
  defers({ queue, retry, offset, delivery }: Entry): boolean {
    if (queue.isRestoring) return true;
    if (queue.isImported && delivery?.insertion === undefined && this.#isBeyondLimit(queue, offset)) return true;
    if (retry !== undefined || offset < queue.finishedUntil) return false;
    if (queue.retrying >= this.#maxCount) return true;
    return (
      offset >= queue.summarizableUntil && delivery?.insertion === undefined && !this.#extendSummary(queue, offset)
    );
  }

  /** How many messages of a free key to read at a time. */
  readCount({ parked }: PartitionQueue, { maxBytes }: ParkedKey): number {
    const count = Math.min(this.#maxCount, Math.min(this.#maxBytes, this.#budgetBytes) / maxBytes);
    return Math.max(1, Math.floor((count * REREAD_SHARE) / parked.byKey.size));
  }

  /** Describes the limit at which retries have stopped a partition, if they have. */
  stallOf(queue: PartitionQueue, nowMs: number): string | undefined {
    const isStopped = queue.full || (queue.deferred.length > 0 && !queue.isRestoring);
    if (!isStopped || nowMs - queue.progressedMs < STALL_AFTER_MS) return undefined;
    const limit = this.#reachedLimit(queue);
    if (limit === undefined) return undefined;
    const name = `${queue.channel}/${queue.partition}`;
    const advice = queue.hasFailures
      ? 'fix the cause of the failures, which start'
      : 'deploy the handler of the kind of event';
    return `${name} is stalled at the limit of ${limit}; ${advice} at offset ${queue.position}`;
  }

  /** Whether the look-ahead is filled by unfinished messages before `offset`. A commit may have no space for more. */
  #isBeyondLimit({ entries, deferred }: PartitionQueue, offset: number): boolean {
    if (offset > (deferred[0]?.offset ?? Infinity)) return true;
    let count = 0;
    for (let entry = entries.first; entry !== undefined && entry.offset < offset; entry = entry.next)
      if (++count >= this.#maxCount) return true;
    return false;
  }

  /** Returns false if a commit could not record that the message at `offset` has finished. */
  #extendSummary(queue: PartitionQueue, offset: number): boolean {
    if (this.#summaryCapacity === undefined) return true;
    if (offset > (queue.deferred[0]?.offset ?? Infinity)) return false;
    const capacity = this.#summaryCapacity(offset + OFFSETS_PER_COUNT - queue.position);
    const remaining = capacity - queue.unfinishedKeysBefore(offset);
    // Each further offset adds at most one key.
    if (remaining > 0) queue.summarizableUntil = offset + Math.min(remaining, OFFSETS_PER_COUNT);
    return remaining > 0;
  }

  #reachedLimit(queue: PartitionQueue): string | undefined {
    const { retrying, retryingBytes, parked, hasRetries, deferred } = queue;
    const awaited = queue.hasFailures ? 'retry' : 'handler';
    if (retrying >= this.#maxCount) return `${this.#maxCount} messages that wait for a ${awaited}`;
    if (retryingBytes >= this.#maxBytes) return `${Math.floor(this.#maxBytes)} bytes that wait for a ${awaited}`;
    if (queue.retryingMemoryBytes >= this.#budgetBytes)
      return `bytes that wait for a ${awaited}, which is its share of limits.maxLookAheadBytes`;
    if (hasRetries && deferred.length > 0) return 'blocked keys that a commit can name';
    if (!hasRetries || parked.count < this.#maxParked) return undefined;
    return `${this.#maxParked} messages that wait for the ${awaited} of an earlier one with their key`;
  }

  get #budgetBytes(): number {
    return (this.#account?.maxBytes ?? Infinity) / this.partitions.size;
  }

  get #maxBytes(): number {
    return this.#maxTotalBytes / this.partitions.size;
  }
}
