import { isEmail } from 'class-validator';
import type { Reader } from '../mail/email-composer.js';
import { type CsvRow, csvRows, parseRow } from './csv-rows.js';
import { type Placeholder, columnKey } from './placeholders.js';
import { textLines } from './text-lines.js';

const DELIMITERS = [',', ';', '\t', '|'];
const ADDRESS_COLUMN = /^e?mail(add?resse?)?$/;
/** Titles and blank lines may precede the header. */
const MAX_HEADER_LINE = 20;
const MAX_FIELD_LENGTH = 1_000;
const MAX_LISTED_ERRORS = 1_000;
const ENCODING_HINT = 'save the list as "CSV UTF-8", or give its encoding, such as windows-1252';

/** No row of the list can be used. */
export class InvalidList extends Error {}

export interface RowError {
  readonly line: number;
  readonly reason: string;
}

interface Header {
  readonly line: number;
  readonly delimiter: string;
  readonly names: readonly string[];
  readonly keys: readonly string[];
}

/** Streams the readers of a CSV file, and collects its bad rows. It throws {@link InvalidList} only before the first reader. */
export class ReaderList implements AsyncIterable<Reader> {
  readonly report = { accepted: 0, rejected: 0, errors: [] as RowError[] };

  constructor(
    private readonly path: string,
    private readonly placeholders: readonly Placeholder[],
    private readonly encoding = 'utf-8',
  ) {}

  async *[Symbol.asyncIterator](): AsyncGenerator<Reader, void, undefined> {
    const lines = textLines(this.path, this.encoding);
    try {
      const header = await readHeader(lines);
      const toReader = rowReader(header, this.placeholders);
      for await (const { line, cells } of csvRows(lines, header.delimiter, header.line + 1)) {
        if (cells?.every((cell) => cell === '') === true) continue;
        const reader = toReader(cells);
        if (typeof reader === 'string') this.#reject({ line, reason: reader });
        else {
          this.report.accepted += 1;
          yield reader;
        }
      }
    } finally {
      await lines.return();
    }
    if (this.report.accepted > 0) return;
    const [first] = this.report.errors;
    throw new InvalidList(`the list has no valid row${first ? `; line ${first.line}: ${first.reason}` : ''}`);
  }

  #reject(error: RowError): void {
    this.report.rejected += 1;
    if (this.report.rejected <= MAX_LISTED_ERRORS) this.report.errors.push(error);
  }
}

/** The header is the first line with an address column, and determines the delimiter. */
async function readHeader(lines: AsyncIterator<string, void>): Promise<Header> {
  for (let line = 1; line <= MAX_HEADER_LINE; line++) {
    const next = await lines.next();
    if (next.done === true) break;
    if (next.value.includes('\0')) throw new InvalidList('the list is not a text file; save it as "CSV UTF-8"');
    for (const delimiter of DELIMITERS) {
      const names = parseRow(next.value, delimiter);
      if (!Array.isArray(names)) continue;
      const keys = names.map(columnKey);
      if (keys.some((key) => ADDRESS_COLUMN.test(key))) return { line, delimiter, names, keys };
    }
  }
  throw new InvalidList('the list needs a header with the column "email", separated by commas, semicolons, tabs or |');
}

function columnIndex({ line, names, keys }: Header, name: string, matches: (key: string) => boolean): number {
  const count = keys.filter(matches).length;
  if (count === 1) return keys.findIndex(matches);
  const found = names.join(', ').slice(0, 500);
  const hint = found.includes('\uFFFD') ? `; ${ENCODING_HINT}` : '';
  throw new InvalidList(`line ${line}: expected one column "${name}", found ${count} among ${found}${hint}`);
}

/** Returns a function that converts a row to a reader, or to the reason why it is invalid. */
function rowReader(header: Header, placeholders: readonly Placeholder[]): (cells: CsvRow['cells']) => Reader | string {
  const width = header.names.length;
  const addressIndex = columnIndex(header, 'email', (key) => ADDRESS_COLUMN.test(key));
  const columns = placeholders.map((placeholder) => {
    const key = columnKey(placeholder.name);
    return { ...placeholder, key, index: columnIndex(header, placeholder.name, (other) => other === key) };
  });
  return (cells) => {
    if (cells === undefined) return 'a quote is not closed, or text follows a closing quote';
    if (cells.slice(width).some(Boolean)) return `the row has ${cells.length} fields, and the header has ${width}`;
    const to = cells[addressIndex] ?? '';
    if (to.includes('\uFFFD')) return `the address has invalid characters; ${ENCODING_HINT}`;
    if (/[\p{Cc}\p{Cf}]/u.test(to)) return 'the address has an invisible character; type it again';
    if (!isEmail(to)) return `${JSON.stringify(to.slice(0, 100))} is not an e-mail address`;
    const fields: Record<string, string> = {};
    for (const { name, key, index, hasDefault } of columns) {
      const value = (cells[index] ?? '').replaceAll(/\p{Cc}+/gu, ' ').trim();
      if (value === '' && !hasDefault) return `"${name}" is empty; fill it in, or write {{${name}|a default}}`;
      if (value.includes('\uFFFD')) return `"${name}" has invalid characters; ${ENCODING_HINT}`;
      if (value.length > MAX_FIELD_LENGTH) return `"${name}" has more than ${MAX_FIELD_LENGTH} characters`;
      fields[key] = value;
    }
    return { to, fields };
  };
}
