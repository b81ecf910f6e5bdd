import type { Offset } from '@trunkline/kernel';

/** Waits for an append to be committed. Exactly one of the two methods is called. */
export interface CommitWaiter {
  committed(): void;
  /** This replica cannot confirm the commit. The append may or may not survive. */
  failed(reason: Error): void;
  /** Keeps waiting however few replicas are in sync. By default, a waiter fails as soon as they are too few. */
  readonly ignoresMinIsr?: boolean;
}

interface Append {
  readonly nextOffset: Offset;
  /** Bytes of all appends up to and including this one. */
  readonly bytesTotal: number;
  waiter: CommitWaiter | undefined;
}

const SHIFT_AT = 1024;

/** The appends above the high watermark, in offset order, with their waiters. */
export class UncommittedAppends {
  #appends: Append[] = [];
  #first = 0;
  #bytesTotal = 0;
  #committedBytes = 0;

  /** The bytes that have been committed since the log was opened. Never decreases. */
  get committedBytes(): number {
    return this.#committedBytes;
  }

  get count(): number {
    return this.#appends.length - this.#first;
  }

  add(nextOffset: Offset, sizeBytes: number, waiter: CommitWaiter | undefined): void {
    this.#bytesTotal += sizeBytes;
    this.#appends.push({ nextOffset, bytesTotal: this.#bytesTotal, waiter });
  }

  /** Adds a waiter for an earlier append, for a duplicate that arrives while the original is uncommitted. */
  addWaiter(nextOffset: Offset, waiter: CommitWaiter): void {
    let at = this.#appends.length;
    while (at > this.#first && this.#appends[at - 1]!.nextOffset > nextOffset) at -= 1;
    const bytesTotal = at > this.#first ? this.#appends[at - 1]!.bytesTotal : this.#committedBytes;
    this.#appends.splice(at, 0, { nextOffset, bytesTotal, waiter });
  }

  /** Completes the waiters below the new watermark, in offset order. */
  commitTo(highWatermark: Offset): void {
    while (this.#first < this.#appends.length) {
      const append = this.#appends[this.#first]!;
      if (append.nextOffset > highWatermark) break;
      this.#first += 1;
      this.#committedBytes = append.bytesTotal;
      const { waiter } = append;
      append.waiter = undefined; // The entry stays in the list for a while, and a waiter retains its whole request.
      waiter?.committed();
    }
    this.#shift();
  }

  /** Fails all waiters, because these appends can no longer be committed here. */
  fail(reason: Error): void {
    const appends = this.#appends;
    let at = this.#first;
    this.#appends = [];
    this.#first = 0;
    for (; at < appends.length; at++) appends[at]!.waiter?.failed(reason);
  }

  /**
   * Too few replicas are in sync: fails the waiters without `ignoresMinIsr`. Their appends stay, and may still commit.
   */
  failBelowMinIsr(reason: Error): void {
    for (let at = this.#first; at < this.#appends.length; at++) {
      const append = this.#appends[at]!;
      const { waiter } = append;
      if (waiter === undefined || waiter.ignoresMinIsr === true) continue;
      append.waiter = undefined;
      waiter.failed(reason);
    }
  }

  /** Forgets the appends that a truncation to `end` removed. */
  truncateTo(end: Offset): void {
    while (this.#appends.length > this.#first && this.#appends.at(-1)!.nextOffset > end) this.#appends.pop();
    this.#bytesTotal = this.count > 0 ? this.#appends.at(-1)!.bytesTotal : this.#committedBytes;
  }

  #shift(): void {
    if (this.#first === this.#appends.length) {
      this.#appends = [];
      this.#first = 0;
    } else if (this.#first >= SHIFT_AT && this.#first * 2 > this.#appends.length) {
      this.#appends.splice(0, this.#first);
      this.#first = 0;
    }
  }
}
