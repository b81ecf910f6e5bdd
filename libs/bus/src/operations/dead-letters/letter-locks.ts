import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { Delivery } from '../../core/engine.js';

/** A lock that is not released ends after this time. It covers several sends that each take their whole timeout. */
export const LOCK_MS = 120_000;

interface Lock {
  readonly atMs: number;
  readonly offsets: ReadonlySet<number>;
}

export function lockValue(token: string, offsets: readonly number[]): Uint8Array {
  return utf8(`lock ${token} ${offsets.join(' ')}`);
}

export function unlockValue(token: string): Uint8Array {
  return utf8(`unlock ${token}`);
}

/**
 * The locks on dead letters, as a replay of `<group>.redriven`. The first record that names a dead letter gets it. Only
 * the records' timestamps count, so every process reaches the same result.
 */
export class LetterLocks {
  readonly #byToken = new Map<string, Lock>();

  add({ value, timestampMs: atMs }: Delivery): void {
    const [type, token = '', ...offsets] = value === null ? [] : fromUtf8(value).split(' ');
    if (type === 'unlock') this.#byToken.delete(token);
    if (type !== 'lock' || this.#byToken.has(token)) return;
    const free = offsets.map(Number).filter((offset) => !this.isLocked(offset, atMs));
    this.#byToken.set(token, { atMs, offsets: new Set(free) });
  }

  has(token: string): boolean {
    return this.#byToken.has(token);
  }

  holds(token: string, offset: number): boolean {
    return this.#byToken.get(token)?.offsets.has(offset) === true;
  }

  /** The distance is absolute, so that a writer whose clock is ahead cannot keep a lock for longer. */
  isLocked(offset: number, nowMs: number): boolean {
    return this.#byToken.values().some(({ atMs, offsets }) => offsets.has(offset) && Math.abs(nowMs - atMs) < LOCK_MS);
  }
}
