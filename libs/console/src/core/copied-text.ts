/** Removes the spaces and quotes that were copied with a value, and the comma that follows it in JSON. */
export function unquoted(copied: string): string {
  const text = copied.trim();
  return /^["'`“‘](.*)["'`”’],?$/s.exec(text)?.[1] ?? text;
}

/** The name of a tenant, kind or set that was typed or pasted. Blank text stays, because no name would select all. */
export function typedName(text: string): string {
  return unquoted(text) || text;
}
