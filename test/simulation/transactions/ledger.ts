/** `in doubt`: the commit was requested, and its outcome is unknown. An `open` transaction can only end in an abort. */
export type Outcome = 'open' | 'in doubt' | 'committed' | 'aborted';

export interface Transaction {
  readonly id: number;
  outcome: Outcome;
  /** The values that it has sent, except tombstones. */
  readonly values: string[];
}

export const mayBeVisible = ({ outcome }: Transaction): boolean => outcome === 'in doubt' || outcome === 'committed';

/** What producers were told about their transactions. Every value names its transaction. */
export class TransactionLedger {
  readonly #transactions: Transaction[] = [];

  constructor(private readonly violations: string[]) {}

  begin(): Transaction {
    const transaction: Transaction = { id: this.#transactions.length, outcome: 'open', values: [] };
    this.#transactions.push(transaction);
    return transaction;
  }

  /** Returns a unique value of the transaction that ends with `payload`. */
  valueOf(transaction: Transaction, payload: string): string {
    const value = `T${transaction.id}.${transaction.values.length} ${payload}`;
    transaction.values.push(value);
    return value;
  }

  /** Checks a value that `reader` got with `read_committed`. */
  checkVisible(reader: string, value: string | null): void {
    const id = /^T(\d+)\./.exec(value ?? '')?.[1];
    const transaction = id === undefined ? undefined : this.#transactions[Number(id)];
    if (transaction === undefined || mayBeVisible(transaction)) return;
    this.violations.push(`${reader} exposes "${value}", whose transaction is ${transaction.outcome}`);
  }

  /** Checks that each transaction is all or nothing. `visible` holds the committed values of all partitions. */
  checkAtomicity(visible: ReadonlySet<string | null>): void {
    for (const { id, outcome, values } of this.#transactions) {
      const count = values.filter((value) => visible.has(value)).length;
      const allowed = outcome === 'committed' ? [values.length] : outcome === 'in doubt' ? [0, values.length] : [0];
      if (allowed.includes(count)) continue;
      this.violations.push(
        `transaction ${id} is ${outcome}, but ${count} of its ${values.length} records are committed`,
      );
    }
  }
}
