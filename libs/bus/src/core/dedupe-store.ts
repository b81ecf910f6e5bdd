/** The state of a key in a {@link DedupeStore}. */
export type Claim = 'new' | 'running' | 'done';

/**
 * Records which keys were handled, in memory, Redis or a database. Keys start with the handler's group, so several
 * handlers can share a store.
 */
export interface DedupeStore {
  /**
   * Claims a key atomically. `new` means that the caller now owns it, until `done` or `release` and for at most
   * `ttlMs`. If this throws, the message is postponed without using an attempt.
   */
  claim(key: string, ttlMs: number): Promise<Claim> | Claim;
  /** Records that the key was handled, for `ttlMs`. */
  done(key: string, ttlMs: number): Promise<void> | void;
  /** Releases the key after its handler failed. */
  release(key: string): Promise<void> | void;
}
