/** The messages of a partition that a group had finished at some time. It is plain JSON. */
export interface FinishedMessages {
  /** Every message before this offset is finished. */
  readonly position: number;
  /** The finished offsets after the position, as ascending, non-overlapping ranges. */
  readonly finished: readonly OffsetRange[];
  /** Set if the ranges are many. `finished` may then end early, and a message is finished if either says so. */
  readonly summary?: ProgressSummary;
}

/**
 * Describes the finished messages by their exceptions. A key's messages finish in order, so one entry covers all that wait
 * for it, however many they are.
 */
export interface ProgressSummary {
  /** Every message before this offset is finished, except for `unfinished`. */
  readonly until: number;
  /** In offset order. */
  readonly unfinished: readonly UnfinishedMessage[];
  /** The number of finished offsets after the position, for the group's lag. */
  readonly finishedCount: number;
}

/** An unfinished message without a key, or the first unfinished one of its key. */
export interface UnfinishedMessage {
  readonly offset: number;
  /** Whether all messages of the key from `offset` on are unfinished. */
  readonly blocksKey: boolean;
  /**
   * With `blocksKey`: the key's `fnv1a`, which identifies it after the message was deleted. An engine that lacks the space
   * may omit it, unless `offset` is the position.
   */
  readonly keyHash?: number;
}

/** The offsets from `from` up to, but not including, `until`. */
export interface OffsetRange {
  readonly from: number;
  readonly until: number;
}
