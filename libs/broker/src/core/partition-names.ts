const NAMES_SHOWN_MAX = 5;

/** Returns `1 partition` or `N partitions`. */
export function counted({ length }: readonly string[]): string {
  return length === 1 ? '1 partition' : `${length} partitions`;
}

/** Lists the first few names. */
export function abridged(names: readonly string[]): string {
  return names.toSorted().slice(0, NAMES_SHOWN_MAX).join(', ') + (names.length > NAMES_SHOWN_MAX ? ', ...' : '');
}
