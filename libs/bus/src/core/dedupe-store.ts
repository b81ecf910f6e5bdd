/** What a store knows of a key. */
export type Claim = 'new' | 'running' | 'done';

/**
 * Remembers which keys were handled. Memory here, Redis or a database elsewhere. Keys begin with the handler's group, so that
 * several handlers may share a store.
 */
export interface DedupeStore {
  /**
   * `new`: the key is the caller's now, until `done` or `release`, at most `ttlMs`. One caller gets it. When it throws, the
   * message comes again a little later; that counts as no attempt.
   */
  claim(key: string, ttlMs: number): Promise<Claim> | Claim;
  /** The key was handled: remember it for `ttlMs`. */
  done(key: string, ttlMs: number): Promise<void> | void;
  /** The handler failed: the key is anybody's again. */
  release(key: string): Promise<void> | void;
}
