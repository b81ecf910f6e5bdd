/** The option of `combined` that an engine was given as. */
export type EngineRole = 'topics' | 'rest';

export type ChannelPattern = 'topic' | 'queue' | 'call';

/** Tells which part of a `combined` engine holds each channel. */
export interface ChannelPlacement {
  /**
   * States a channel's pattern, so that it needs no lookup. A channel that is both a topic and a call exists on both
   * engines. Throws `MISUSE` for a queue that was declared as a topic.
   */
  readonly declare: (channel: string, pattern: ChannelPattern) => void;
  /** States that a group reads a declared channel, so that its dead letters stay with that channel. */
  readonly declareGroup: (group: string, channel: string) => void;
  /** Undefined if only `locate` can tell. It does no I/O. */
  readonly roleOf: (channel: string) => EngineRole | undefined;
  /** Queries the servers if necessary. A name that neither of them knows is a topic's. */
  readonly locate: (channel: string) => Promise<EngineRole>;
}
