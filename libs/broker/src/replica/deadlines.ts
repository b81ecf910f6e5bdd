import { type Clock, type Timer, DeadlineHeap } from '@trunkline/kernel';

/** Deadlines up to this delay are exact to the millisecond. Longer ones may fire up to `COARSE_MS` late. */
const EXACT_MS_MAX = 1000;
const COARSE_MS = 64;

/**
 * Many deadlines on one timer.
 *
 * Nearly every deadline of a broker is cancelled, so setting and cancelling cost only a few pointer updates. Deadlines
 * in the same millisecond (the same 64 ms, beyond a second) share a bucket, and only the buckets are ordered.
 */
export class Deadlines {
  readonly #buckets = new Map<number, Bucket>();
  readonly #order = new DeadlineHeap<Bucket>();
  #armed: Timer | undefined;
  #armedFor = Infinity;
  #count = 0;

  constructor(private readonly clock: Clock) {}

  /** The number of pending deadlines. */
  get count(): number {
    return this.#count;
  }

  /** Fires `deadline` once, at least `delayMs` from now and never synchronously. It must not be pending already. */
  set(deadline: Deadline, delayMs: number): void {
    const exact = Math.ceil(this.clock.monotonicMs() + Math.max(0, delayMs));
    const due = delayMs <= EXACT_MS_MAX ? exact : Math.ceil(exact / COARSE_MS) * COARSE_MS;
    let bucket = this.#buckets.get(due);
    if (bucket === undefined) {
      bucket = new Bucket();
      this.#buckets.set(due, bucket);
      this.#order.set(bucket, due);
    }
    this.#count += 1;
    bucket.add(deadline);
    if (due < this.#armedFor) this.#arm(due);
  }

  /** Cancels a deadline. Does nothing if it is not pending. */
  cancel(deadline: Deadline): void {
    if (deadline.bucket === undefined) return;
    deadline.bucket.take(deadline);
    this.#count -= 1;
  }

  /** Discards every deadline without firing it. */
  clear(): void {
    this.#armed?.cancel();
    this.#armed = undefined;
    this.#armedFor = Infinity;
    this.#buckets.clear();
    this.#order.clear();
    this.#count = 0;
  }

  #arm(due: number): void {
    this.#armed?.cancel();
    this.#armedFor = due;
    this.#armed = this.clock.after(Math.max(0, due - this.clock.monotonicMs()), () => this.#fire());
  }

  #fire(): void {
    this.#armed = undefined;
    this.#armedFor = Infinity;
    const now = this.clock.monotonicMs();
    for (let top = this.#order.peek(); top !== undefined; top = this.#order.peek()) {
      const { key: bucket, atMs: due } = top;
      if (due > now && bucket.first !== undefined) break;
      this.#order.pop();
      this.#buckets.delete(due);
      while (bucket.first !== undefined) {
        const deadline = bucket.first;
        this.cancel(deadline);
        deadline.due();
      }
    }
    const next = this.#order.peek()?.atMs;
    if (next !== undefined && next < this.#armedFor) this.#arm(next);
  }
}

/** An object with a deadline. It is its own list node, so setting a deadline allocates nothing. */
export abstract class Deadline {
  /** Its bucket and its neighbors there. Only the bucket changes these. */
  bucket: Bucket | undefined;
  previous: Deadline | undefined;
  next: Deadline | undefined;

  /** Called when the deadline is reached. */
  abstract due(): void;
}

/** A linked list of the deadlines that are due at the same time. */
class Bucket {
  first: Deadline | undefined;

  add(deadline: Deadline): void {
    deadline.bucket = this;
    deadline.next = this.first;
    if (this.first !== undefined) this.first.previous = deadline;
    this.first = deadline;
  }

  take(deadline: Deadline): void {
    if (deadline.previous === undefined) this.first = deadline.next;
    else deadline.previous.next = deadline.next;
    if (deadline.next !== undefined) deadline.next.previous = deadline.previous;
    deadline.bucket = undefined;
    deadline.previous = undefined;
    deadline.next = undefined;
  }
}
