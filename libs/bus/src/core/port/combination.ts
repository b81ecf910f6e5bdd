/** Which of the two engines in `combined({ topics, rest })` is meant. */
export type EngineRole = 'topics' | 'rest';

export type ChannelPattern = 'topic' | 'queue' | 'call';

/** Determines which of the two engines of `combined` holds each channel. */
export interface ChannelPlacement {
  /**
   * Records whether a channel is a topic, a queue or a call, so that its engine is known without asking the servers. A
   * channel that is both a topic and a call exists on both engines. Throws `MISUSE` for a queue that was declared as a
   * topic.
   */
  readonly declare: (channel: string, pattern: ChannelPattern) => void;
  /**
   * Records that a group reads a declared channel, so that the group's dead letters are stored on the same engine as
   * that channel.
   */
  readonly declareGroup: (group: string, channel: string) => void;
  /** The engine that holds a channel, if that is known without I/O. If this returns undefined, call `locate`. */
  readonly roleOf: (channel: string) => EngineRole | undefined;
  /**
   * Finds the engine that holds a channel, and queries the servers if necessary. A channel that exists on neither is
   * assumed to be a topic.
   */
  readonly locate: (channel: string) => Promise<EngineRole>;
}
