import { styleText } from 'node:util';

/** The content of a table. Numeric columns are right-aligned, and undefined is printed as `-`. */
export interface TableView {
  readonly head: readonly string[];
  readonly rows: readonly (readonly (string | number | undefined)[])[];
  /** Printed instead of the table if there are no rows. */
  readonly empty?: string;
}

const COLUMN_GAP = '  ';

/** Renders columns two spaces apart and without borders, so that both people and scripts can read them. */
export function formatTable({ head, rows, empty = 'none' }: TableView, color = false): string {
  if (rows.length === 0) return empty;
  const titles = head.map((title) => title.toUpperCase());
  const lines = [titles, ...rows.map((row) => row.map((cell) => escapeControls(String(cell ?? '-'))))];
  const columns = titles.map((_, column) => ({
    width: Math.max(...lines.map((line) => line[column]!.length)),
    isNumeric: rows.every((row) => typeof (row[column] ?? 0) === 'number'),
  }));
  const shown = lines.map((line) => {
    const cells = columns.map(({ width, isNumeric }, column) => {
      return isNumeric ? line[column]!.padStart(width) : line[column]!.padEnd(width);
    });
    return cells.join(COLUMN_GAP).trimEnd();
  });
  if (color) shown[0] = styleText('bold', shown[0]!, { validateStream: false });
  return shown.join('\n');
}

/**
 * Escapes control characters, because names, keys and values are untrusted. `keepLines` preserves line feeds and tabs.
 */
export function escapeControls(text: string, keepLines = false): string {
  return text.replace(/[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu, (found) => {
    if (keepLines && (found === '\n' || found === '\t')) return found;
    return `\\u${found.codePointAt(0)!.toString(16).padStart(4, '0')}`;
  });
}

/** A user's name or id in a sentence. */
export function quoted(text: string): string {
  return escapeControls(JSON.stringify(text));
}

/** One line for each field that has a value. */
export function formatFields(fields: Readonly<Record<string, string | number | undefined>>): string {
  const width = Math.max(...Object.keys(fields).map((name) => name.length)) + COLUMN_GAP.length;
  return Object.entries(fields)
    .flatMap(([name, value]) => (value === undefined ? [] : [name.padEnd(width) + escapeControls(String(value))]))
    .join('\n');
}
