/** The memory that the subscriptions of one process share for messages that they have read and not yet started. */
export interface LookAheadBudget {
  /** How much one read of one partition should return. A larger message must still be read. */
  readonly readBytes: number;
  /** Adds a subscription. See {@link LookAheadAccount.recheckLater} for `recheck`. */
  open(recheck: () => void): LookAheadAccount;
}

/** One subscription's part of a {@link LookAheadBudget}. */
export interface LookAheadAccount {
  /** How many bytes may wait in this subscription now. It depends on what the others hold, and is never 0. */
  readonly maxBytes: number;
  /** Records a change in the bytes that it holds. */
  add(bytes: number): void;
  /** Call when `maxBytes` stops a read. It calls `recheck` after a delay, because the limit may have risen by then. */
  recheckLater(): void;
  /** Returns everything to the budget. Later calls have no effect. */
  close(): void;
}
