import Papa from 'papaparse';

const DELIMITERS = ['\t', ';', ',', '|'];
const SAMPLE_ROWS = 100;
/** Spreadsheets do not quote decimal commas in a file with one column. */
const DECIMAL_COLUMN = /^([^\n,;\t|]+)\n(?:(?:-?\d+(?:,\d+)?)?\n)+[-\d,]*$/;

export interface CsvLayout {
  readonly delimiter: string;
  /** The titles and blank rows above the header. */
  readonly skippedRows: number;
  /** Unique and not empty. */
  readonly names: readonly string[];
}

/**
 * Finds the header, and the delimiter with which most rows have its width. DuckDB's own detection would silently skip
 * rows, or fall back to one column, if a row has too many fields.
 */
export function csvLayout(start: string): CsvLayout {
  if (start.trim() === '') throw new Error('the file is empty');
  const [, name] = DECIMAL_COLUMN.exec(start) ?? [];
  if (name !== undefined) return { delimiter: ';', skippedRows: 0, names: uniqueNames(parse(name, ';').flat()) };
  const candidates = DELIMITERS.flatMap((delimiter) => {
    const rows = parse(start, delimiter);
    const skippedRows = rows.findIndex((cells) => hasText(cells.slice(1)));
    const header = rows[skippedRows];
    if (header === undefined) return [];
    const matches = rows.filter(({ length }) => length === header.length).length;
    const isPlausible = skippedRows === rows.findIndex(hasText) || 2 * matches >= rows.filter(hasText).length;
    return isPlausible ? [{ delimiter, skippedRows, names: uniqueNames(header), matches }] : [];
  });
  const [best] = candidates.toSorted((a, b) => b.matches - a.matches || b.names.length - a.names.length);
  if (best !== undefined) {
    assertClearHeader(parse(start, best.delimiter), best.skippedRows);
    return best;
  }
  const rows = parse(start, ',');
  return {
    delimiter: ',',
    skippedRows: Math.max(0, rows.findIndex(hasText)),
    names: uniqueNames(rows.find(hasText) ?? ['']),
  };
}

/** A header with one name looks like a title. Skipping it would turn the first row of data into the header. */
function assertClearHeader(rows: readonly string[][], index: number): void {
  const [above = [], header = []] = [rows[index - 1], rows[index]];
  if (!hasText(above) || above[0]?.startsWith('sep=') === true) return;
  const mayBeOneColumn = above.length === 1 && (header.length === 2 || header.some((cell) => cell.startsWith(' ')));
  if (!mayBeOneColumn && !/^-?\d[\d.,/-]*$/.test(header[0] ?? '')) return;
  throw new Error(
    `row ${index + 1} could be the header or data; put an empty row below a title, name every column, and quote values that contain a separator`,
  );
}

function parse(text: string, delimiter: string): string[][] {
  return Papa.parse<string[]>(text, { delimiter, newline: '\n', preview: SAMPLE_ROWS }).data;
}

function hasText(cells: readonly string[]): boolean {
  return cells.some((cell) => cell.trim() !== '');
}

function uniqueNames(header: readonly string[]): string[] {
  const taken = new Set<string>();
  return header.map((cell, index) => {
    let name = cell.trim() || `column${index + 1}`;
    while (taken.has(name.toLowerCase())) name += `_${index + 1}`;
    taken.add(name.toLowerCase());
    return name;
  });
}
