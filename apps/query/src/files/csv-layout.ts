import Papa from 'papaparse';

const DELIMITERS = ['\t', ';', ',', '|'];
const SAMPLE_ROWS = 100;
/** Spreadsheets do not quote decimal commas in a file with one column. */
const DECIMAL_COLUMN = /^([^\n,;\t|]+)\n(?:(?:-?\d+(?:,\d+)?)?\n)+[-\d,]*$/;
const NUMBER_OR_DATE = /^-?\d[\d.,/-]*$/;

export interface CsvLayout {
  readonly delimiter: string;
  /** The titles and blank rows above the header. */
  readonly skippedRows: number;
  /** Unique and not empty. */
  readonly names: readonly string[];
  /** Whether a space follows each delimiter of the header, and so is not part of the values either. */
  readonly isPadded?: boolean;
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
    const skippedRows = rows.findIndex((cells, index) => hasText(cells.slice(1)) && !isTitle(rows, index));
    const header = rows[skippedRows];
    if (header === undefined) return [];
    const matches = rows.filter(({ length }) => length === header.length).length;
    const isPlausible = skippedRows === rows.findIndex(hasText) || 2 * matches >= rows.filter(hasText).length;
    return isPlausible ? [{ delimiter, skippedRows, names: uniqueNames(header), matches }] : [];
  });
  const [best] = candidates.toSorted((a, b) => b.matches - a.matches || b.names.length - a.names.length);
  if (best !== undefined) {
    const rows = parse(start, best.delimiter);
    assertClearHeader(rows, best.skippedRows);
    return { ...best, isPadded: rows[best.skippedRows]?.slice(1).every((cell) => cell.startsWith(' ')) === true };
  }
  const rows = parse(start, ',');
  return {
    delimiter: ',',
    skippedRows: Math.max(0, rows.findIndex(hasText)),
    names: uniqueNames(rows.find(hasText) ?? ['']),
  };
}

/** A title can have several cells. It is then followed by an empty row, and by a row that names more columns. */
function isTitle(rows: readonly string[][], index: number): boolean {
  const [row = [], ...below] = rows.slice(index);
  const blank = below.findIndex((cells) => !hasText(cells));
  const header = below.slice(blank).find(hasText) ?? [];
  return blank !== -1 && [row, ...below.slice(0, blank)].every((title) => namesMore(header, title));
}

/** Whether `row` has only names, and more of them than `other` has cells with text. */
function namesMore(row: readonly string[], other: readonly string[]): boolean {
  const isName = (cell: string): boolean => cell.trim() !== '' && !NUMBER_OR_DATE.test(cell.trim());
  return row.every(isName) && row.length > other.filter((cell) => cell.trim() !== '').length;
}

/** A wrong choice of the header would silently lose a row of data, or add one. */
function assertClearHeader(rows: readonly string[][], index: number): void {
  const [above = [], header = [], below = []] = [rows[index - 1], rows[index], rows[index + 1]];
  // A header with one name looks like a title.
  const followsOneCell = above.length === 1 && hasText(above) && above[0]?.startsWith('sep=') !== true;
  const mayBeOneColumn = followsOneCell && (header.length === 2 || header.some((cell) => cell.startsWith(' ')));
  if (mayBeOneColumn || NUMBER_OR_DATE.test(header[0] ?? '')) throw unclearHeader(index);
  // The first column is often unnamed, above the labels of the rows.
  if (below.length === header.length && namesMore(below.slice(1), header.slice(1))) throw unclearHeader(index + 1);
}

function unclearHeader(index: number): Error {
  return new Error(
    `row ${index + 1} could be the header or data; name every column in one row, put an empty row below a title, and quote values that contain a separator`,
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
