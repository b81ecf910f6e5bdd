/** Names that a store must keep apart, although they contain its separators, Redis hash tags or unusual characters. */
export const UNUSUAL_NAMES = [
  'a',
  'a:b',
  'a\0b',
  'a b\n',
  '{a}',
  '}{',
  'é',
  'e\u0301',
  '😀'.repeat(64),
  '__proto__',
  '%s*',
];

export const INVALID_NAMES = ['', '\uD800', 'a\uDC00', '\uFEFFa', 'é'.repeat(201), 7 as unknown as string];

export const MISUSE = { code: 'MISUSE' };
export const UNSUPPORTED = { code: 'UNSUPPORTED' };

export function inByteOrder(names: readonly string[]): string[] {
  return names.toSorted((first, second) => Buffer.compare(Buffer.from(first), Buffer.from(second)));
}

/** Reads all pages of a list of sets, tenants or schedules. */
export async function allNames<Item>(
  list: (options: {
    limit: number;
    after: string | undefined;
  }) => Promise<{ items: readonly Item[]; hasMore: boolean }>,
  nameOf: (item: Item) => string,
): Promise<string[]> {
  const names: string[] = [];
  for (;;) {
    const { items, hasMore } = await list({ limit: 4, after: names.at(-1) });
    names.push(...items.map(nameOf));
    if (!hasMore) return names;
  }
}
