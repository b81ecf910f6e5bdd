/** The id of the current top-level transaction, as text. */
export const TRANSACTION_ID = 'txid_current()::text';
/** The snapshot of the current statement, as text. */
export const SNAPSHOT = 'txid_current_snapshot()::text';

/** Which transactions had committed or rolled back when a statement started. It sees the rows of no others. */
export class Snapshot {
  readonly #oldestOpen: number;
  readonly #next: number;
  readonly #open: ReadonlySet<number>;

  /** Parses PostgreSQL's `xmin:xmax:xip,xip`. */
  constructor(text: unknown) {
    const [oldestOpen, next, open = ''] = String(text).split(':');
    this.#oldestOpen = Number(oldestOpen);
    this.#next = Number(next);
    this.#open = new Set(open.split(',').map(Number));
  }

  hasEnded(transactionId: number): boolean {
    return transactionId < this.#next && !this.#open.has(transactionId);
  }

  haveEndedUpTo(transactionId: number): boolean {
    return transactionId < this.#oldestOpen;
  }
}
