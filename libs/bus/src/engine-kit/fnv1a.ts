/** The 32-bit FNV-1a hash, which maps a key to a partition or an order key. */
export function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5 | 0;
  // An iterator is measurably slower, and this runs for every message.
  for (let index = 0, { length } = bytes; index < length; index++) hash = Math.imul(hash ^ bytes[index]!, 0x01000193);
  return hash >>> 0;
}
