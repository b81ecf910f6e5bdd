/** The state of a key in a {@link DedupeStore}. */
export type Claim = 'new' | 'running' | 'done';

/** The run that claims a key, for a store whose claims expire unless they are renewed. */
export interface Claimant {
  /** `channel/partition/offset`. A redelivery has the same position, and a duplicate has another. */
  readonly position: string;
  /** The handler's `leaseMs`, if it has one. */
  readonly leaseMs?: number | undefined;
}

/**
 * Records which keys were handled, in memory, Redis or a database. Keys start with the handler's group, so several
 * handlers can share a store.
 */
export interface DedupeStore {
  /**
   * Claims a key atomically. `new` means that the caller now owns it, until `done` or `release` and for at most
   * `ttlMs`. If this throws, the message is postponed without using an attempt.
   */
  claim(key: string, ttlMs: number, claimant?: Claimant): Promise<Claim> | Claim;
  /** Records that the key was handled, for `ttlMs`. */
  done(key: string, ttlMs: number): Promise<void> | void;
  /** Releases the key after its handler failed. */
  release(key: string): Promise<void> | void;
}
