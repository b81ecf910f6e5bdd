/** A 32-bit hash. Each seed gives an independent one. */
export function hashBytes(bytes: Uint8Array, seed: number, from = 0, end: number = bytes.length): number {
  let hash = seed ^ 0x811c9dc5;
  for (let at = from; at < end; at++) {
    hash = Math.imul(hash ^ bytes[at]!, 0x85ebca6b);
    hash ^= hash >>> 15;
  }
  return Math.imul(hash ^ (end - from), 0xc2b2ae35) >>> 0;
}

/** Separates the keys of a tenant from those of others. */
export interface KeySalt {
  readonly high: number;
  readonly low: number;
}

export function saltOf(tenant: Uint8Array): KeySalt {
  return tenant.length === 0 ? { high: 0, low: 0 } : { high: hashBytes(tenant, 1), low: hashBytes(tenant, 2) };
}

/**
 * Stands for a key within one priority and tenant, as a positive integer of 52 bits.
 * Journals store it, so it must never change. Two keys with one hash share an order, which only reduces concurrency.
 */
export function hashKey(key: Uint8Array, priority: number, { high, low }: KeySalt): number {
  const seed = Math.imul(priority, 0x9e3779b1);
  return (hashBytes(key, ~seed ^ high) >>> 12) * 2 ** 32 + hashBytes(key, seed ^ low) || 1;
}
