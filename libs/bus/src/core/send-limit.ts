import { TrunklineError } from './errors/error.js';
import type { BusLimits } from './options/limits.js';
import { IdleWaiter } from './waiting.js';

/** A number of sends, and the total size of their values. */
export interface SendTotals {
  readonly count: number;
  readonly bytes: number;
}

const NONE: SendTotals = { count: 0, bytes: 0 };

/** Counts the sends that wait for one thing, and applies `maxPendingSends` and `maxPendingSendBytes` to them. */
export class SendLimit {
  #count = 0;
  #bytes = 0;
  readonly #idle = new IdleWaiter(() => this.isIdle);

  /** `state` completes "too many sends are". The sends in `others` use up the limits too. */
  constructor(
    private readonly limits: Pick<BusLimits, 'maxPendingSends' | 'maxPendingSendBytes'>,
    private readonly state: string,
    private readonly others = NONE,
  ) {}

  get isIdle(): boolean {
    return this.#count === 0;
  }

  /** Resolves when no send is waiting. */
  idle(): Promise<void> {
    return this.#idle.wait();
  }

  /** Throws `OVERLOADED` if a further send of this size must not wait. A send that would wait alone may have any size. */
  check(channel: string, bytes = 0): void {
    const { maxPendingSends, maxPendingSendBytes } = this.limits;
    const count = this.#count + this.others.count;
    const freeBytes = maxPendingSendBytes - this.#bytes - this.others.bytes;
    if (count === 0 || (count < maxPendingSends && freeBytes > 0 && bytes <= freeBytes)) return;
    const limit = count < maxPendingSends ? 'maxPendingSendBytes' : 'maxPendingSends';
    const detail = `${channel}: too many sends are ${this.state} (limits.${limit})`;
    throw new TrunklineError('OVERLOADED', `${detail}; await earlier sends first`);
  }

  add(bytes = 0): void {
    this.#count += 1;
    this.#bytes += bytes;
  }

  remove(bytes = 0): void {
    this.#count -= 1;
    this.#bytes -= bytes;
    this.#idle.changed();
  }
}
