/** Earlier names of the options of `redis()`. */
export interface DeprecatedRedisOptions {
  /** @deprecated Use `maxMessageBytes`. */
  readonly messageBytesMax?: number;
  /** @deprecated Use `maxBufferBytes`. */
  readonly bufferBytesMax?: number;
  /** @deprecated Use `maxReplayMessages`. */
  readonly replayMessagesMax?: number;
}

export const DEPRECATED_DEFAULTS = {
  /** @deprecated A moving partition has no deadline by default. */
  revokeDeadlineMs: 30_000,
  /** @deprecated A moving partition has no deadline by default. */
  jobDeadlineMs: 300_000,
  /** @deprecated Use `maxMessageBytes`. */
  messageBytesMax: 1_048_576,
  /** @deprecated Use `maxBufferBytes`. */
  bufferBytesMax: 67_108_864,
  /** @deprecated Use `maxReplayMessages`. */
  replayMessagesMax: 100_000,
};

const RENAMED = [
  ['messageBytesMax', 'maxMessageBytes'],
  ['bufferBytesMax', 'maxBufferBytes'],
  ['replayMessagesMax', 'maxReplayMessages'],
] as const;

/**
 * Copies the values of deprecated options to their current names. Options built from `REDIS_DEFAULTS` have both names,
 * so a deprecated option that still has its default value is ignored.
 */
export function withCurrentNames<Options extends DeprecatedRedisOptions>(options: Options): Options {
  const renamed = { ...options };
  for (const [name, current] of RENAMED) {
    const value = options[name];
    if (value !== undefined && value !== DEPRECATED_DEFAULTS[name]) Reflect.set(renamed, current, value);
  }
  return renamed;
}
