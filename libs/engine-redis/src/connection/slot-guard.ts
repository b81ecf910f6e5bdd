import { type Script, withExtraKey } from '../script.js';

const TAGGED = /^[^{]*\{[^}]+\}/;

const variants = new WeakMap<Script, Script>();

/** A key up to the end of its hash tag. Keys with the same one are in the same slot. */
export function slotPrefix(key: string): string | undefined {
  return TAGGED.exec(key)?.[0];
}

/**
 * Keeps a script from starting while a cluster moves its slot.
 *
 * During a move, Redis fails every command of a script that touches a key which the node lacks, and does not undo the
 * earlier ones. Declaring the keys is not enough, because a script may empty a key and then fill it again. But Redis
 * responds with `TRYAGAIN` before a script starts if one of several declared keys is missing. So this declares a key that
 * never exists.
 *
 * A key without a hash tag has no other key in its slot. Its script must not use it again after deleting it.
 */
export function withSlotGuard(script: Script, keys: readonly string[]): [Script, readonly string[]] {
  const tagged = slotPrefix(keys[0] ?? '');
  if (tagged === undefined) return [script, keys];
  let variant = variants.get(script);
  if (variant === undefined) variants.set(script, (variant = withExtraKey(script)));
  return [variant, [...keys, `${tagged}:absent`]];
}
