import { Pair, parseLines } from 'dot-properties';

/** One entry of a properties file. */
export interface PropertyEntry {
  readonly key: string;
  readonly value: string;
  /** The line on which the entry starts. */
  readonly line: number;
  /** Why the entry cannot be used, as the end of a sentence about its key. It does not quote the value. */
  readonly problem: string | undefined;
  /** The likely cause, should the value turn out to be invalid. It does not quote the value. */
  readonly pitfall: string | undefined;
}

/**
 * Parses the syntax of `java.util.Properties`, with LF line endings. Values are trimmed, as Kafka trims them. Decode the
 * file with `isLenient`, so that a comment in Latin-1 does no harm.
 */
export function parsePropertyEntries(file: string): PropertyEntry[] {
  const text = file.replaceAll(/^[^\S\n]+/gm, ''); // Lines that were copied from a web page start with no-break spaces.
  let [line, countedTo] = [1, 0];
  return parseLines(text, true).flatMap((node) => {
    if (!(node instanceof Pair)) return [];
    const [start, , valueStart, end] = node.range!;
    line += text.slice(countedTo, start).split('\n').length - 1;
    countedTo = start;
    const rawValue = text.slice(valueStart, end).replaceAll(/\\\n\s*/g, '');
    const [problem, pitfall] = [problemOf(text.slice(start, end)), pitfallOf(rawValue.trimEnd())];
    return { key: node.key.trim(), value: node.value.trim(), line, problem, pitfall };
  });
}

/** Resolves the backslash escapes of a properties file in a value that may have several lines. */
export function unescapeProperty(text: string): string {
  const values = parseLines(`key=${text.replaceAll('\n', '\nkey=')}`).map((pair) => pair[1]);
  return values.join('\n');
}

function problemOf(entry: string): string | undefined {
  if (entry.includes('\ufffd')) return 'has a character that is not valid UTF-8; save the file as UTF-8';
  const isMalformed = /\\u(?![\dA-Fa-f]{4})/.test(entry.replaceAll('\\\\', '/'));
  return isMalformed ? 'has a malformed \\uXXXX escape; write a backslash as \\\\' : undefined;
}

function pitfallOf(rawValue: string): string | undefined {
  if (/\\(?!u)\w/.test(rawValue.replaceAll('\\\\', '/'))) return 'a backslash starts an escape; write / or \\\\';
  if (/^["'“].*["'”]$/.test(rawValue)) return 'quotes are part of the value';
  if (/\s#/.test(rawValue)) return 'a comment must be on a line of its own';
  return undefined;
}
