/** The stored state of a channel, for operators and tools. */
export interface InspectedChannel {
  readonly channel: string;
  /** Whether the channel's messages are jobs. */
  readonly isWork: boolean;
  /** For each partition: the offset of the oldest stored message, and the offset that the next message will get. */
  readonly partitions: readonly { readonly start: number; readonly end: number }[];
  /**
   * The messages that are not due yet, on an engine with `nativeDelay`. `nextMs` is the earliest due time, in
   * milliseconds since the epoch.
   */
  readonly delayed?: { readonly count: number; readonly nextMs: number | undefined };
  readonly groups: readonly InspectedGroup[];
}

/** A group that reads or has read a channel. */
export interface InspectedGroup {
  readonly group: string;
  /** The number of live members, in all processes. */
  readonly members: number;
  readonly sharing: 'leases' | 'partitions';
  /**
   * For each partition: the group has finished every message before the offset `position`, and `lag` is the number of
   * its unfinished messages.
   */
  readonly partitions: readonly { readonly partition: number; readonly position: number; readonly lag: number }[];
}
