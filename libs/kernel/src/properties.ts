/** One entry of a properties file. */
export interface PropertyEntry {
  readonly key: string;
  /** Undefined if the entry has a malformed `\uXXXX` escape, which Java rejects. */
  readonly value: string | undefined;
  /** The line on which the entry starts. */
  readonly line: number;
  /** The likely cause, should the value turn out to be invalid. It does not quote the value. */
  readonly pitfall: string | undefined;
}

const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' };

/** Parses the syntax of `java.util.Properties`, with LF line endings. Values are trimmed, as Kafka trims them. */
export function parsePropertyEntries(text: string): PropertyEntry[] {
  return Array.from(logicalLines(text), ({ entry, line }) => {
    const [, rawKey = '', rawValue = ''] = /^((?:\\.|[^\s=:\\])*)\s*(?:[=:]\s*)?(.*)$/s.exec(entry) ?? [];
    const isMalformed = /\\u(?![\dA-Fa-f]{4})/.test(entry.replaceAll('\\\\', '/'));
    const value = isMalformed ? undefined : unescapeProperty(rawValue).trimEnd();
    return { key: unescapeProperty(rawKey), value, line, pitfall: pitfallOf(rawValue.trimEnd()) };
  });
}

/** Joins lines that end in a backslash, and skips comments and blank lines. */
function* logicalLines(text: string): Generator<{ entry: string; line: number }> {
  let entry = '';
  let line = 0;
  for (const [index, raw] of text.split('\n').entries()) {
    const content = raw.trimStart();
    if (entry === '') {
      if (content === '' || content.startsWith('#') || content.startsWith('!')) continue;
      line = index + 1;
    }
    const continues = content.replaceAll('\\\\', '').endsWith('\\');
    entry += continues ? content.slice(0, -1) : content;
    if (continues) continue;
    yield { entry, line };
    entry = '';
  }
  if (entry !== '') yield { entry, line };
}

/** Resolves the backslash escapes of a properties file. */
export function unescapeProperty(text: string): string {
  return text.replace(/\\(?:u([\dA-Fa-f]{4})|(.))/gs, (_, code: string | undefined, character: string) =>
    code === undefined ? (ESCAPES[character] ?? character) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

function pitfallOf(rawValue: string): string | undefined {
  if (/\\(?!u)\w/.test(rawValue.replaceAll('\\\\', '/'))) return 'a backslash starts an escape; write / or \\\\';
  if (/^["'“].*["'”]$/.test(rawValue)) return 'quotes are part of the value';
  if (/\s#/.test(rawValue)) return 'a comment must be on a line of its own';
  return undefined;
}

/** Whether a value has a placeholder for one of Kafka's config providers, such as `${env:PASSWORD}`. */
export function hasProviderPlaceholder(value: string): boolean {
  return /\$\{[^}:]+:[^}]*\}/.test(value);
}
