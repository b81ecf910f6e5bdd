import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { TextFileError, readLineBatches } from '@trunkline/platform';
import { isEmail } from 'class-validator';
import type { Newsletter, Reader } from '../mail/email-composer.js';
import { addressIn } from './addresses.js';
import { type CsvRow, csvRows, parseRow } from './csv-rows.js';
import { InvalidList, type ListLayout, listLayout } from './list-layout.js';
import { type OptOutColumn, optOutColumns } from './opt-outs.js';
import { type Placeholder, columnKey, nearMissesOf, personalize, placeholdersOf } from './placeholders.js';

/** The lines in which the column of addresses is looked for. */
const SAMPLE_LINES = 500;
const MAX_LINE_LENGTH = 100_000;
const MAX_FIELD_LENGTH = 1_000;
const MAX_LISTED_ERRORS = 1_000;
/** The first bytes of a ZIP archive, such as .xlsx or .ods, and of an .xls file. */
const WORKBOOK_SIGNATURES = new Set(['504b0304', 'd0cf11e0']);

/** The parts of a newsletter that can have placeholders. */
type Content = Pick<Newsletter, 'subject' | 'text'>;

export interface RowError {
  readonly line: number;
  readonly reason: string;
}

interface Column extends Placeholder {
  readonly key: string;
  /** -1 if the list lacks the column. */
  readonly index: number;
}

/** Streams the readers of a CSV file, and collects its bad rows. It throws {@link InvalidList} only before the first reader. */
export class ReaderList implements AsyncIterable<Reader> {
  readonly report = {
    accepted: 0,
    unsubscribed: 0,
    optOutColumns: [] as string[],
    rejected: 0,
    errors: [] as RowError[],
  };
  readonly warnings = new Set<string>();

  constructor(
    private readonly path: string,
    private readonly content: Content,
    private readonly encoding?: string,
  ) {}

  async *[Symbol.asyncIterator](): AsyncGenerator<Reader, void, undefined> {
    const layout = await this.#readLayout();
    const texts = [this.content.subject, this.content.text];
    this.#checkBraces(texts, layout);
    const columns = texts.flatMap(placeholdersOf).map((placeholder) => this.#columnOf(placeholder, layout));
    const toReader = rowReader(layout, columns, this.content);
    const marks = optOutColumns(layout.names, layout.addressIndex);
    const unsubscribed = await this.#readUnsubscribed(layout, marks);
    const doubtful = new Map<OptOutColumn, { count: number; line: number; value: string }>();
    for await (const { line, cells } of this.#rows(layout)) {
      if (cells?.every((cell) => cell === '') === true) continue;
      const reader =
        line < layout.line ? `the row is above the header in line ${layout.line}; move it below` : toReader(cells);
      if (unsubscribed.has(addressKey(cells, layout))) this.report.unsubscribed += 1;
      else if (typeof reader === 'string') this.#reject({ line, reason: reader });
      else {
        this.report.accepted += 1;
        for (const column of marks) {
          const value = cells?.[column.index] ?? '';
          if (!column.isDoubtful(value)) continue;
          const first = doubtful.get(column) ?? { count: 0, line, value };
          doubtful.set(column, { ...first, count: first.count + 1 });
        }
        yield reader;
      }
    }
    for (const [{ name }, { count, line, value }] of doubtful) {
      this.warnings.add(
        `line ${line}: "${value.slice(0, 100)}" in the column "${name}" does not count as an opt-out (rows like it: ${count}); if it is one, replace it with "unsubscribed"`,
      );
    }
    if (this.report.accepted > 0) return;
    const { unsubscribed: marked, errors } = this.report;
    const problem =
      marked > 0 ? 'every valid row of the list is marked as unsubscribed or bounced' : 'the list has no valid row';
    const [first] = errors;
    throw new InvalidList(first ? `${problem}; line ${first.line}: ${first.reason}` : problem);
  }

  /** Reads to the end of the file, so that invalid text rejects the list before its first reader. */
  async #readLayout(): Promise<ListLayout> {
    const signature = await buffer(createReadStream(this.path, { end: 3 }));
    if (WORKBOOK_SIGNATURES.has(signature.toString('hex'))) {
      throw new InvalidList('the list is a workbook or an archive; save the sheet with the readers as CSV');
    }
    const sample: string[] = [];
    for await (const line of this.#lines()) if (sample.length < SAMPLE_LINES) sample.push(line);
    return await listLayout(sample);
  }

  async *#lines(): AsyncGenerator<string, void, undefined> {
    const names = { name: 'the list', encodingOption: 'the field "encoding"' };
    const options = { ...names, encoding: this.encoding, maxLineLength: MAX_LINE_LENGTH };
    try {
      for await (const lines of readLineBatches(this.path, options)) yield* lines;
    } catch (error) {
      const isInvalid = error instanceof TextFileError && error.code !== 'NOT_FOUND' && error.code !== 'UNREADABLE';
      throw isInvalid ? new InvalidList(error.message) : error;
    }
  }

  /** A separate pass, because an address can also have an earlier row without the mark. */
  async #readUnsubscribed(layout: ListLayout, columns: readonly OptOutColumn[]): Promise<ReadonlySet<string>> {
    const addresses = new Set<string>();
    if (columns.length === 0) return addresses;
    const used = new Set<OptOutColumn>();
    for await (const { cells = [] } of this.#rows(layout)) {
      for (const column of columns) {
        if (!column.optsOut(cells[column.index] ?? '')) continue;
        used.add(column);
        addresses.add(addressKey(cells, layout));
      }
    }
    this.report.optOutColumns = columns.filter((column) => used.has(column)).map(({ name }) => name);
    addresses.delete('');
    return addresses;
  }

  /** Yields the rows below the header, and those above it that may be readers instead of titles. */
  async *#rows({ line, delimiter }: ListLayout): AsyncGenerator<CsvRow, void, undefined> {
    const lines = this.#lines();
    try {
      for (let above = 1; above <= line; above++) {
        const text = (await lines.next()).value ?? '';
        const cells = parseRow(text, delimiter);
        if (above < line && text.includes('@')) yield { line: above, cells: Array.isArray(cells) ? cells : undefined };
      }
      yield* csvRows(lines, delimiter, line + 1);
    } finally {
      await lines.return();
    }
  }

  /** Rejects a column's name with missing braces, which every reader would see. Other names may be meant as text. */
  #checkBraces(texts: readonly string[], { names }: ListLayout): void {
    const keys = new Set(['email', ...names.map(columnKey)]);
    const misses = texts.flatMap(nearMissesOf);
    const mistyped = misses.find(({ name }) => keys.has(columnKey(name)));
    if (mistyped !== undefined)
      throw new InvalidList(`"${mistyped.written}" is not a field; write {{${mistyped.name}}}`);
    const [first] = misses;
    if (first !== undefined) this.warnings.add(`"${first.written}" is sent as written; a field is written {{column}}`);
  }

  #columnOf({ name, hasDefault }: Placeholder, { line, names, addressIndex }: ListLayout): Column {
    const [key, keys] = [columnKey(name), names.map(columnKey)];
    const count = keys.filter((other) => other === key).length;
    if (count === 0 && key === 'email') return { name, hasDefault, key, index: addressIndex };
    const found = names.join(', ').slice(0, 500);
    if (count === 0 && hasDefault)
      this.warnings.add(`the list has no column "${name}", so every reader gets the default`);
    else if (line === 0) throw new InvalidList(`the list needs a header with the column "${name}"`);
    else if (count !== 1)
      throw new InvalidList(`line ${line}: expected one column "${name}", found ${count} among ${found}`);
    return { name, hasDefault, key, index: keys.indexOf(key) };
  }

  #reject(error: RowError): void {
    this.report.rejected += 1;
    if (this.report.rejected <= MAX_LISTED_ERRORS) this.report.errors.push(error);
  }
}

function addressKey(cells: CsvRow['cells'], { addressIndex }: ListLayout): string {
  return addressIn(cells?.[addressIndex] ?? '').toLowerCase();
}

/** Returns a function that converts a row to a reader, or to the reason why it is invalid. */
function rowReader(
  { names, addressIndex }: ListLayout,
  columns: readonly Column[],
  content: Content,
): (cells: CsvRow['cells']) => Reader | string {
  const width = names.length;
  const isBlank = (part: keyof Content, fields = {}): boolean => personalize(content[part], fields).trim() === '';
  // Only a part that consists of placeholders is rendered for each row, because a text can be long.
  const mayBeBlank = (['subject', 'text'] as const).filter((part) => isBlank(part));
  return (cells) => {
    if (cells === undefined) return 'a quote is not closed, or text follows a closing quote';
    if (cells.slice(width).some(Boolean)) return `the row has ${cells.length} fields, and the header has ${width}`;
    const to = addressIn(cells[addressIndex] ?? '');
    if (to === '') return 'the row has no e-mail address';
    if (to.includes('\uFFFD')) return 'the address has a damaged character; type it again';
    if (/[\p{Cc}\p{Cf}]/u.test(to)) return 'the address has an invisible character; type it again';
    if (!isEmail(to)) return `${JSON.stringify(to.slice(0, 100))} is not an e-mail address`;
    const fields: Record<string, string> = {};
    for (const { name, key, index, hasDefault } of columns) {
      const value = (cells[index] ?? '').replaceAll(/\p{Cc}+/gu, ' ').trim();
      if (value === '' && !hasDefault) return `"${name}" is empty; fill it in, or write {{${name}|a default}}`;
      if (value.includes('\uFFFD')) return `"${name}" has a damaged character; type it again`;
      if (value.length > MAX_FIELD_LENGTH) return `"${name}" has more than ${MAX_FIELD_LENGTH} characters`;
      fields[key] = value;
    }
    const blank = mayBeBlank.find((part) => isBlank(part, fields));
    return blank === undefined
      ? { to, fields }
      : `the ${blank} would be blank; fill in its fields, or give one a default`;
  };
}
