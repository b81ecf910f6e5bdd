/** The memory that the subscriptions of one process share for messages that they have read and not yet started. */
export interface LookAheadBudget {
  /** How many bytes one read from one partition should return. A single message that is larger must still be read. */
  readonly readBytes: number;
  /**
   * Opens an account for a subscription. {@link LookAheadAccount.recheckLater} calls `recheck` to make the subscription
   * try reading again.
   */
  open(recheck: () => void): LookAheadAccount;
}

/** One subscription's part of a {@link LookAheadBudget}. */
export interface LookAheadAccount {
  /**
   * How many bytes of unstarted messages this subscription may buffer now. The limit depends on what the other
   * subscriptions buffer, and is never 0.
   */
  readonly maxBytes: number;
  /** Records a change in the bytes that the subscription buffers. `bytes` is negative for a decrease. */
  add(bytes: number): void;
  /**
   * Call this when the subscription stops reading because it has reached `maxBytes`. After a delay, the account calls
   * the `recheck` function given to `open`, because the limit may have risen by then.
   */
  recheckLater(): void;
  /** Returns all of the subscription's bytes to the budget. Later calls have no effect. */
  close(): void;
}
