/** The stored state of a channel, for operators and tools. */
export interface InspectedChannel {
  readonly channel: string;
  /** Whether its messages are jobs. */
  readonly isWork: boolean;
  /** By partition: the offset of the oldest stored message, and of the next one. */
  readonly partitions: readonly { readonly start: number; readonly end: number }[];
  /** For an engine with `nativeDelay`. `nextMs` is the earliest due time, in milliseconds since the epoch. */
  readonly delayed?: { readonly count: number; readonly nextMs: number | undefined };
  readonly groups: readonly InspectedGroup[];
}

/** A group that reads or has read a channel. */
export interface InspectedGroup {
  readonly group: string;
  /** The number of live members, in all processes. */
  readonly members: number;
  readonly sharing: 'leases' | 'partitions';
  /** No message of `partition` before the offset `position` is unfinished, and `lag` messages are. */
  readonly partitions: readonly { readonly partition: number; readonly position: number; readonly lag: number }[];
}
