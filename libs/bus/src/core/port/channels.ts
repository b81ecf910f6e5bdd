/**
 * A channel that must exist before it is used. An engine creates missing channels. Existing ones keep their
 * partitions and retention.
 */
export interface ChannelSpec {
  readonly channel: string;
  /** The partition count of a new channel. Default: the engine's. */
  readonly partitions?: number;
  /**
   * `default` uses the engine's setting. `os` acknowledges once the operating system has the data, so a power failure
   * may lose it. Requests and replies use `os`, because losing one is only a timeout to its caller.
   */
  readonly flush?: 'default' | 'os';
  /** The retention of a new channel. Default: the engine's. */
  readonly retentionMs?: number;
  /**
   * Each message must be kept `byMs` longer than the earlier messages of another channel. It overrides `retentionMs`.
   * Every `ensure` raises the retention of an existing channel accordingly, and never lowers it.
   */
  readonly outlives?: { readonly channel: string; readonly byMs: number };
  /** The approximate size beyond which a partition of a new channel drops its oldest messages. An engine may keep less. */
  readonly retentionBytes?: number;
  /** The default size limit of a server's topics does not apply to it. `isWork` implies this. */
  readonly ignoresSizeLimit?: boolean;
  /**
   * Its messages are jobs, and `retentionMs` applies to acknowledged ones. Unacknowledged jobs are kept indefinitely,
   * or for at least a week on a log that cannot distinguish the two.
   */
  readonly isWork?: boolean;
  /** It is needed for the requests of a call whose name is also a topic's. Only `combined` keeps the two apart. */
  readonly isRequests?: boolean;
  /**
   * A new channel keeps the latest message of each key indefinitely and may remove older ones. It overrides
   * `retentionMs`.
   */
  readonly compact?: boolean;
  /** The bus needs it for itself. If it is deleted while a subscription reads it, the engine may create it again. */
  readonly isInternal?: boolean;
  /** Another application owns it, and the bus has checked that it exists. The engine must not alter or re-create it. */
  readonly isExternal?: boolean;
  /** A topic's contract states `partitions`, `retentionMs` or `compact`. The engine warns if the existing channel differs. */
  readonly isStated?: boolean;
  /** It is a request pattern of a Nest transport. Where calls are routed, the bus creates it with one partition. */
  readonly isRequestPattern?: boolean;
}

/** A channel that exists. */
export interface ListedChannel {
  readonly channel: string;
  /** Whether its messages are jobs, if the engine knows. */
  readonly isWork?: boolean;
}

/** Message timestamps in milliseconds since the epoch. `untilMs` is exclusive, and a missing bound is open. */
export interface TimeRange {
  readonly sinceMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** The stored messages of a partition: the offsets from `start` up to, but not including, `end`. */
export interface PartitionRange {
  readonly partition: number;
  readonly start: number;
  readonly end: number;
}
