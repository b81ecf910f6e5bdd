import type { Clock, Timer } from '@trunkline/kernel';
import type { LookAheadAccount, LookAheadBudget } from './port/look-ahead.js';

/** This part of the budget is divided equally, so that blocked subscriptions cannot take everything. */
const RESERVED_SHARE = 0.25;
/** Reads cannot be stopped once they are sent, and every partition may have one in flight. */
const READS_PER_BUDGET = 128;
const MIN_READ_BYTES = 16_384;
const RECHECK_MS = 1_000;

interface Usage {
  bytes: number;
  accounts: number;
}

/** A process may have several buses, such as a module's and a transport's. They have one clock. */
const usages = new WeakMap<Clock, Usage>();

/** The budget of a bus, against which the subscriptions of all buses in its process count. */
export function lookAheadBudget(clock: Clock, totalBytes: number): LookAheadBudget {
  const usage = usages.getOrInsert(clock, { bytes: 0, accounts: 0 });
  return {
    readBytes: Math.max(MIN_READ_BYTES, Math.floor(totalBytes / READS_PER_BUDGET)),
    open: (recheck) => new Account(clock, totalBytes, usage, recheck),
  };
}

class Account implements LookAheadAccount {
  #bytes = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly clock: Clock,
    private readonly totalBytes: number,
    private readonly usage: Usage,
    private readonly recheck: () => void,
  ) {
    usage.accounts += 1;
  }

  /** Its reserve, and half of what the others leave of the rest. The other half is for the next one with a backlog. */
  get maxBytes(): number {
    const { totalBytes, usage } = this;
    const reserved = totalBytes * RESERVED_SHARE;
    const heldByOthers = usage.bytes - this.#bytes;
    return reserved / Math.max(1, usage.accounts) + Math.max(0, totalBytes - reserved - heldByOthers) / 2;
  }

  add(bytes: number): void {
    if (this.#isClosed) return;
    this.#bytes += bytes;
    this.usage.bytes += bytes;
  }

  recheckLater(): void {
    if (this.#isClosed) return;
    this.#timer ??= this.clock.after(RECHECK_MS, () => {
      this.#timer = undefined;
      this.recheck();
    });
  }

  close(): void {
    if (this.#isClosed) return;
    this.add(-this.#bytes);
    this.usage.accounts -= 1;
    this.#timer?.cancel();
    this.#isClosed = true;
  }
}
