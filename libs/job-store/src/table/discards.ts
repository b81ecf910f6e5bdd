import { JOB_LIMITS } from '../limits.js';
import type { JobAdmission } from '../types.js';
import type { ChangeTracker } from './change-tracker.js';

const { discardedMax } = JOB_LIMITS;

/** The latest records that did not become jobs. A code is twice the offset, plus 1 if the queue was full. */
export class Discards {
  /** Ascending. Only the last `discardedMax` count, and the others are dropped together. */
  #codes: number[] = [];
  #unjournaled = 0;

  constructor(private readonly changes: ChangeTracker) {}

  get sizeBytes(): number {
    return Float64Array.BYTES_PER_ELEMENT * Math.min(this.#codes.length, discardedMax);
  }

  get codes(): number[] {
    return this.#codes.slice(-discardedMax);
  }

  add(offset: number, reason: 'taken' | 'full'): void {
    if (this.#codes.push(2 * offset + (reason === 'full' ? 1 : 0)) >= 2 * discardedMax) this.#codes = this.codes;
    this.#unjournaled = Math.min(this.#unjournaled + 1, discardedMax);
    this.changes.countersChanged();
  }

  admissionOf(offset: number): JobAdmission {
    const codes = this.#codes;
    let low = Math.max(0, codes.length - discardedMax);
    if (codes.length >= discardedMax && 2 * offset + 1 < codes[low]!) return 'unknown';
    for (let high = codes.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (codes[middle]! < 2 * offset) low = middle + 1;
      else high = middle;
    }
    if (codes[low] === 2 * offset) return 'taken';
    return codes[low] === 2 * offset + 1 ? 'full' : 'added';
  }

  /** The caller must journal all of them. */
  takeChanged(): number[] {
    const codes = this.#codes.slice(this.#codes.length - this.#unjournaled);
    this.#unjournaled = 0;
    return codes;
  }

  /** For a replay. A snapshot's codes overlap those before it, and then replace them. */
  load(codes: number[]): void {
    if (codes[0]! <= (this.#codes.at(-1) ?? -1)) this.#codes = codes;
    else for (const code of codes) this.#codes.push(code);
    if (this.#codes.length >= 2 * discardedMax) this.#codes = this.codes;
  }
}
