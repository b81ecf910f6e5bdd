import { Deque, NumberMap } from '@trunkline/kernel';

/** The key of records that are not ordered. Other keys are non-negative hashes. */
export const NO_KEY = -1;

/** The unfinished offsets of one key, in order. For {@link NO_KEY}, only those that are available. */
export class KeyQueue extends Deque<number> {
  /** How many of them are leased. The key is closed while any is. */
  leased = 0;
  isScheduled = false;
  /** Whether a record of its latest run was finished or released, which uses up the key's turn. */
  wasServed = false;

  constructor(readonly key: number) {
    super();
  }
}

/**
 * Decides which records are handed out next. Keys take turns, and the records without a key take theirs as one more key.
 * A key whose run came back untouched, or whose delay has ended, goes before the others.
 */
export class KeyScheduler {
  readonly #queues = new NumberMap<KeyQueue>();
  readonly #unordered = new KeyQueue(NO_KEY);
  readonly #unorderedFirst = new KeyQueue(NO_KEY);
  readonly #turns = new Deque<KeyQueue>();
  readonly #firstTurns = new Deque<KeyQueue>();
  #openKeys = 0;

  constructor(private readonly isDelayed: (offset: number) => boolean) {}

  get keyCount(): number {
    return this.#queues.size;
  }

  /** How many records could run at the same time. */
  get availableCount(): number {
    return this.#openKeys + this.#unordered.length + this.#unorderedFirst.length;
  }

  /** Adds the next record of the log. One that is leased or delayed comes back through {@link reopen}. */
  add(offset: number, key: number, status: 'available' | 'leased' | 'delayed'): KeyQueue {
    if (key === NO_KEY) {
      if (status === 'available') this.reopen(this.#unordered, offset, false);
      return this.#unordered;
    }
    let queue = this.#queues.get(key);
    if (queue === undefined) this.#queues.set(key, (queue = new KeyQueue(key)));
    queue.push(offset);
    if (status === 'leased') queue.leased += 1;
    else if (queue.length === 1) this.#schedule(queue, false);
    return queue;
  }

  /** Passes up to `count` available records to `lease`, those of a key in order. */
  take(count: number, runMax: number, lease: (offset: number, queue: KeyQueue) => void): void {
    for (let left = count; left > 0;) {
      const isFirst = this.#firstTurns.length > 0;
      const queue = isFirst ? this.#firstTurns.shift() : this.#turns.shift();
      if (queue === undefined) return;
      queue.isScheduled = false;
      const length = Math.min(left, runMax, queue.length);
      if (queue.key === NO_KEY) {
        for (let at = 0; at < length; at++) lease(queue.shift()!, queue);
        left -= length;
        this.#schedule(queue, isFirst);
        continue;
      }
      this.#openKeys -= 1;
      if (queue.leased > 0) continue;
      queue.wasServed = false;
      while (queue.leased < length && !this.isDelayed(queue.at(queue.leased)!)) lease(queue.at(queue.leased++)!, queue);
      left -= queue.leased;
    }
  }

  /** Ends the lease of a record. `returned` means that it did not run. */
  endLease(queue: KeyQueue, offset: number, outcome: 'finished' | 'released' | 'returned'): void {
    if (queue.key === NO_KEY) {
      if (outcome !== 'finished' && !this.isDelayed(offset)) this.reopen(queue, offset, outcome === 'returned');
      return;
    }
    queue.leased -= 1;
    if (outcome !== 'returned') queue.wasServed = true;
    if (outcome === 'finished') queue.remove(offset);
    this.#schedule(queue, !queue.wasServed);
  }

  /** Makes a record available that is neither leased nor delayed any longer. */
  reopen(queue: KeyQueue, offset: number, isFirst: boolean): void {
    const target = queue.key !== NO_KEY ? queue : isFirst ? this.#unorderedFirst : this.#unordered;
    if (target.key === NO_KEY) target.push(offset);
    this.#schedule(target, isFirst);
  }

  /** Removes records that are not leased. `isKept` is called once for each record in a queue. */
  retain(isKept: (offset: number) => boolean): void {
    this.#unordered.retain(isKept);
    this.#unorderedFirst.retain(isKept);
    for (const queue of this.#queues.values()) {
      queue.retain(isKept);
      this.#schedule(queue, false);
    }
  }

  #schedule(queue: KeyQueue, isFirst: boolean): void {
    if (queue.length === 0) {
      this.#queues.delete(queue.key);
      return;
    }
    if (queue.isScheduled || queue.leased > 0 || this.isDelayed(queue.at(0)!)) return;
    queue.isScheduled = true;
    if (queue.key !== NO_KEY) this.#openKeys += 1;
    (isFirst ? this.#firstTurns : this.#turns).push(queue);
  }
}
