/** Earlier names of the options of `memory()`. */
export interface DeprecatedMemoryOptions {
  /** @deprecated Use `maxMessageBytes`. */
  readonly messageBytesMax?: number;
}

/** Earlier names of the options of `MemoryStore`. */
export interface DeprecatedStoreOptions {
  /** @deprecated Use `maxMessages`. */
  readonly messagesMax?: number;
  /** @deprecated Use `maxBytes`. */
  readonly bytesMax?: number;
}
