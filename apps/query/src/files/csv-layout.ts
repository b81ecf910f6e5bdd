import Papa from 'papaparse';

const DELIMITERS = ['\t', ';', ',', '|'];
const SAMPLE_ROWS = 100;
/** Spreadsheets do not quote decimal commas in a file with one column. */
const DECIMAL_COLUMN = /^[^\n,;\t|]+\n(?:(?:-?\d+(?:,\d+)?)?\n)+[-\d,]*$/;
const NUMBER_OR_DATE = /^-?\d[\d.,/-]*$/;
/** A date with the name of its month, in any language, or with a time. */
const LONG_DATE =
  /^(\d\d?\.?[ /-]?\p{L}{3,9}\.?[ /-]?(\d\d){1,2}\b|\p{L}{3,9}\.? \d\d?,? \d{4}|[\d./-]{6,10}[ T]\d\d?:\d\d)/u;
const SHORT_DATE = /^\d{1,4}([./-])\d\d?\1\d{2,4}$/;
const AMOUNT = /^[+-]?\d+([.,]\d{3})*[.,]\d\d$/;
/** Quantiles and months look like amounts, but may name a column. */
const NUMERIC_NAME = /^(0[.,]\d\d|(19|20)\d\d\.(0[1-9]|1[0-2]))$/;
/** A year or a month, which may name any column but the first. */
const PERIOD = /^(19|20)\d\d([-/]\d\d)?$/;
/** Digits with any signs but no letter, an e-mail address, a boolean or a UUID. */
const SINGLE_VALUE =
  /^[^\p{L}\d]*\d\P{L}*$|^[^\s@]+@[^\s@]+\.\p{L}+$|^(true|false|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/iu;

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
  if (DECIMAL_COLUMN.test(start)) return singleColumn(start, ';');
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
  return singleColumn(start, ',');
}

/** The layout of a file in which no delimiter separates columns. Its first row with text must be a header. */
function singleColumn(start: string, delimiter: string): CsvLayout {
  const rows = parse(start, delimiter);
  const skippedRows = Math.max(0, rows.findIndex(hasText));
  const header = rows[skippedRows] ?? [''];
  const [name = ''] = header;
  const [value = ''] = rows.slice(skippedRows + 1).find(hasText) ?? [];
  // Codes such as INV-999 and INV-1000 differ only in their digits, which a name and a value do not.
  const isCode = /\d/.test(name) && name.replaceAll(/\d+/g, '0') === value.replaceAll(/\d+/g, '0');
  if (isCode || SINGLE_VALUE.test(name.trim())) throw unclearHeader(skippedRows);
  assertClearHeader(rows, skippedRows);
  return { delimiter, skippedRows, names: uniqueNames(header) };
}

/** A title can be rows of a label and a value. An empty row then follows, and another title or a row that names more columns. */
function isTitle(rows: readonly string[][], index: number): boolean {
  const [row = [], ...below] = rows.slice(index);
  const blank = below.findIndex((cells) => !hasText(cells));
  const next = rows.findIndex((cells, other) => other > index + blank && hasText(cells));
  const title = [row, ...below.slice(0, blank)];
  if (blank === -1 || next === -1 || title.some((cells) => countText(cells) > 2)) return false;
  // Every line may end in a delimiter.
  const header = rows[next]!.slice(0, rows[next]!.findLastIndex((cell) => cell.trim() !== '') + 1);
  const names = header.map((cell, column) => (column > 0 && PERIOD.test(cell.trim()) ? 'period' : cell));
  return title.every((cells) => namesMore(names, cells)) || isTitle(rows, next);
}

/** Whether `row` has only names, and more of them than `other` has cells with text. */
function namesMore(row: readonly string[], other: readonly string[]): boolean {
  const isName = (cell: string): boolean => cell.trim() !== '' && !NUMBER_OR_DATE.test(cell.trim());
  return row.every(isName) && row.length > countText(other);
}

/** A wrong choice of the header would silently lose a row of data, or add one. */
function assertClearHeader(rows: readonly string[][], index: number): void {
  const next = rows.findIndex((cells, other) => other > index && hasText(cells));
  const [above = [], header = [], below = []] = [rows[index - 1], rows[index], rows[next]];
  // A header with one name looks like a title.
  const followsOneCell = above.length === 1 && hasText(above) && above[0]?.startsWith('sep=') !== true;
  const mayBeOneColumn = followsOneCell && (header.length === 2 || header.some((cell) => cell.startsWith(' ')));
  const [first = ''] = header;
  if (mayBeOneColumn || NUMBER_OR_DATE.test(first) || LONG_DATE.test(first)) throw unclearHeader(index);
  // Dates or numbers may name the later columns, but a row with an amount is a transaction.
  const cells = header.map((cell) => cell.trim());
  const hasDate = cells.some((cell) => SHORT_DATE.test(cell) || LONG_DATE.test(cell));
  if (cells.some((cell) => AMOUNT.test(cell) && (hasDate || !NUMERIC_NAME.test(cell)))) throw unclearHeader(index);
  // The first column is often unnamed, above the labels of the rows.
  if (below.length === header.length && namesMore(below.slice(1), header.slice(1))) throw unclearHeader(next);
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
  return countText(cells) > 0;
}

function countText(cells: readonly string[]): number {
  return cells.filter((cell) => cell.trim() !== '').length;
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
