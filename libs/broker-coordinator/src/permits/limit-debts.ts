import { unpaidMs } from '@trunkline/kernel';
import type { DebtRecord } from './permit-records.js';
import { keyOf } from './rate-windows.js';

/** Includes a group and a name of the maximum length, in the key and in the record. */
const DEBT_BYTES = 1_000;

/** The debts of named limits. Times are wall-clock times, so that they outlast a node. */
export class LimitDebts {
  readonly #debts = new Map<string, DebtRecord>();

  get count(): number {
    return this.#debts.size;
  }

  /** The estimated heap. */
  get sizeBytes(): number {
    return this.count * DEBT_BYTES;
  }

  get(limit: Pick<DebtRecord, 'groupId' | 'name'>): DebtRecord | undefined {
    return this.#debts.get(keyOf(limit));
  }

  set(debt: DebtRecord): void {
    this.#debts.set(keyOf(debt), debt);
  }

  expire(nowMs: number): void {
    for (const [key, debt] of this.#debts) if (unpaidMs(debt, nowMs) === 0) this.#debts.delete(key);
  }

  records(): Iterable<DebtRecord> {
    return this.#debts.values();
  }
}
