/** Earlier names of the options of `kafka()`. */
export interface DeprecatedKafkaOptions {
  /** @deprecated Use `maxMessageBytes`. */
  readonly messageBytesMax?: number;
  /** @deprecated Use `maxBufferBytes`. */
  readonly bufferBytesMax?: number;
}

export const DEPRECATED_DEFAULTS = {
  /** @deprecated A moving partition has no deadline by default. */
  revokeDeadlineMs: 30_000,
  /** @deprecated A moving partition has no deadline by default. */
  jobDeadlineMs: 300_000,
  /** @deprecated Use `maxMessageBytes`. */
  messageBytesMax: 1_048_576,
  /** @deprecated Use `maxBufferBytes`. */
  bufferBytesMax: 268_435_456,
};

/** The current name of each deprecated option. */
const CURRENT_NAMES = { messageBytesMax: 'maxMessageBytes', bufferBytesMax: 'maxBufferBytes' } as const;

/**
 * Copies the values of deprecated options to their current names. Options built from `KAFKA_DEFAULTS` have both names,
 * so a deprecated option that still has its default value is ignored.
 */
export function withCurrentNames<Options extends DeprecatedKafkaOptions>(options: Options): Options {
  const renamed = { ...options };
  for (const name of ['messageBytesMax', 'bufferBytesMax'] as const) {
    const value = options[name];
    if (value !== undefined && value !== DEPRECATED_DEFAULTS[name]) Reflect.set(renamed, CURRENT_NAMES[name], value);
  }
  return renamed;
}
