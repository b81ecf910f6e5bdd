import { MemoryBudget } from '../server/memory-budget.js';

/** The records and results that one session may have read and not yet sent, for claims and for lookups each. */
const SESSION_BYTES_MAX = 8 * 1024 * 1024;

/** The bytes that all sessions hold together. */
export interface SharedBytes {
  used: number;
  readonly max: number;
}

/** Limits the unsent payloads of a session. While all sessions together hold too much, it allows one call at a time. */
export class ResultBudget extends MemoryBudget {
  constructor(private readonly shared: SharedBytes) {
    super(SESSION_BYTES_MAX);
  }

  override get isSpent(): boolean {
    return this.leftBytes === 0;
  }

  override get leftBytes(): number {
    if (this.shared.used < this.shared.max) return super.leftBytes;
    return this.takenBytes === 0 ? 1 : 0;
  }

  override take(bytes: number): void {
    this.shared.used += bytes;
    super.take(bytes);
  }

  override give(bytes: number): void {
    this.shared.used -= bytes;
    super.give(bytes);
  }
}
