/** Totals since the broker started. */
export interface TransactionCounters {
  committed: number;
  /** Includes those that timed out. */
  aborted: number;
  timedOut: number;
  /** Attempts to write a marker to a partition that failed and were repeated. */
  markerRetries: number;
}

/** The transactions that this node coordinates. */
export interface TransactionStats extends Readonly<TransactionCounters> {
  readonly transactionalIds: number;
  readonly open: number;
  /** Transactions whose outcome is decided and whose markers are being written. */
  readonly completing: number;
  /** The age of the oldest open transaction; 0 if there is none. */
  readonly oldestOpenMs: number;
  /** The estimated heap of the state. */
  readonly stateBytes: number;
}
