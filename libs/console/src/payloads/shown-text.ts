const JSON_ESCAPE = /\\(?:u[\da-fA-F]{4}|["\\/bfnrt])/g;

/**
 * Returns a search for text that may have been copied from the page, which indents JSON and collapses whitespace. So it
 * ignores the spacing around JSON's punctuation, and finds an escaped character both as stored and as it reads.
 */
export function shownTextSearch(copied: string, ignoresCase = false): (stored: string) => boolean {
  const normal = (text: string): string =>
    (ignoresCase ? text.toLowerCase() : text).replaceAll(/\s+/g, ' ').replaceAll(/ ?([{}[\],:]) ?/g, '$1');
  const wanted = normal(copied.trim() || copied);
  const unescaped = (text: string): string => text.replaceAll(JSON_ESCAPE, (each) => JSON.parse(`"${each}"`) as string);
  return (stored) =>
    normal(stored).includes(wanted) || (stored.includes('\\') && normal(unescaped(stored)).includes(wanted));
}
