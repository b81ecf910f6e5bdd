import type { GlobalSpend, RatePermit } from '@trunkline/bus/engine';
import { type LimitDebt, spendLimit, unpaidMs } from '@trunkline/kernel';

const SWEEP_SIZE_MIN = 1_000;

/** The debts of named limits. Only paid debts are forgotten, so that many other names cannot end a hold. */
export class LimitDebts {
  readonly #debts = new Map<string, LimitDebt>();
  #sweepSize = SWEEP_SIZE_MIN;

  spend(spend: GlobalSpend, nowMs: number): RatePermit {
    const key = JSON.stringify([spend.group, spend.name]);
    const { changed, ...permit } = spendLimit(this.#debts.get(key), spend, nowMs);
    if (changed !== undefined) this.#debts.set(key, changed);
    if (this.#debts.size >= this.#sweepSize) {
      for (const [other, debt] of this.#debts) if (unpaidMs(debt, nowMs) === 0) this.#debts.delete(other);
      this.#sweepSize = Math.max(SWEEP_SIZE_MIN, 2 * this.#debts.size);
    }
    return permit;
  }
}
