import { isAddress } from './addresses.js';
import { csvRows, parseRow } from './csv-rows.js';
import { columnKey } from './placeholders.js';

const DELIMITERS = [',', ';', '\t', '|'];
const ADDRESS_COLUMN = /^e?mail(add?resse?)?$/;
/** Address books have further addresses beside these columns. */
const PRIMARY_COLUMN =
  /^(e?mail(address)?1(value)?|adressedemessagerie)$|prim(ary|är).*mail|(mail|électronique).*principal/;
const MAIL_WORD = /mail|courriel|correo|epost/;
/** A reader's cell such as "no e-mail" or "ada(at)gmail.com", which must not pass for the name of a column. */
const BAD_ADDRESS = /^no\b|\./i;
/** Titles and blank lines may precede the header. */
const MAX_HEADER_LINE = 20;

/** No row of the list can be used. */
export class InvalidList extends Error {}

export interface ListLayout {
  readonly delimiter: string;
  /** The line of the header, or 0 for a list without one, whose `names` are empty. */
  readonly line: number;
  readonly names: readonly string[];
  readonly addressIndex: number;
}

interface Row {
  readonly line: number;
  readonly cells: readonly string[];
}

interface Table {
  readonly delimiter: string;
  readonly rows: readonly Row[];
  /** The number of cells in rows with an address. The right delimiter gives the most. */
  readonly score: number;
}

/** Finds the header and the column of addresses in the first lines of a list: by its name, or else by its values. */
export async function listLayout(lines: readonly string[]): Promise<ListLayout> {
  if (lines[0]?.toUpperCase() === 'BEGIN:VCARD') throw new InvalidList('the list is a vCard file; export it as CSV');
  const tables = await Promise.all(DELIMITERS.map((delimiter) => parseTable(lines, delimiter)));
  const best = tables.reduce((leader, table) => (table.score > leader.score ? table : leader));
  return byName(lines, tables) ?? byValues(best);
}

function byName(lines: readonly string[], tables: readonly Table[]): ListLayout | undefined {
  for (const [index, text] of lines.slice(0, MAX_HEADER_LINE).entries()) {
    for (const { delimiter, rows } of tables) {
      const names = parseRow(text, delimiter);
      if (!Array.isArray(names) || names.some(isAddress)) continue;
      const [addressIndex, ...others] = [...names.keys()].filter((at) => ADDRESS_COLUMN.test(columnKey(names[at]!)));
      if (addressIndex === undefined) continue;
      // A contact such as "Voice,Mail," is not a header: its cell is empty in the column with more addresses.
      const unnamed = rows.filter(({ cells }) => cells.some((cell, at) => !names[at] && isAddress(cell)));
      if (unnamed.length > countAddresses(rows, addressIndex)) continue;
      if (others.length === 0) return { line: index + 1, delimiter, names, addressIndex };
      throw new InvalidList(`line ${index + 1}: expected one column "email", found ${others.length + 1}`);
    }
  }
  return undefined;
}

async function parseTable(lines: readonly string[], delimiter: string): Promise<Table> {
  const rows: Row[] = [];
  for await (const { line, cells = [] } of csvRows(lines.values(), delimiter, 1)) rows.push({ line, cells });
  return { delimiter, rows, score: rows.filter(hasAddress).flatMap(({ cells }) => cells).length };
}

function byValues({ rows, delimiter }: Table): ListLayout {
  const header = headerOf(rows);
  const line = header?.line ?? 0;
  const data = rows.filter((row) => row.line > line && hasAddress(row));
  const names =
    header?.cells ?? Array.from({ length: Math.max(0, ...data.map(({ cells }) => cells.length)) }, () => '');
  const found = [...names.keys()].filter((index) => countAddresses(data, index) > 0);
  if (found.length === 0) {
    throw new InvalidList('the list needs a column of e-mail addresses, separated by commas, semicolons, tabs or |');
  }
  const named = (pattern: RegExp): number[] => found.filter((index) => pattern.test(columnKey(names[index]!)));
  const addressIndex = [found, named(PRIMARY_COLUMN), named(MAIL_WORD)].find(({ length }) => length === 1)?.[0];
  if (addressIndex !== undefined) return { delimiter, line, names, addressIndex };
  const columns = found
    .map((index) => names[index] || `column ${index + 1}`)
    .join(', ')
    .slice(0, 500);
  throw new InvalidList(
    `several columns have addresses (${columns}); put one reader in each row, and name their column "email"`,
  );
}

/**
 * The fullest row above the first address that has a name for its column, or for several others. If readers were pasted
 * above the header, it is recognized by a name such as "Work e-mail" over the addresses.
 */
function headerOf(rows: readonly Row[]): Row | undefined {
  const first = rows.findIndex(hasAddress);
  const index = rows[first]?.cells.findIndex(isAddress) ?? 0;
  const namesAddresses = (name: string, at: number): boolean =>
    MAIL_WORD.test(columnKey(name)) && !BAD_ADDRESS.test(name) && countAddresses(rows, at) > 0;
  return rows
    .slice(0, MAX_HEADER_LINE)
    .filter((row, at) => (at < first ? row.cells[index] || countFilled(row) > 1 : row.cells.some(namesAddresses)))
    .filter(({ cells }) => !/@|^sep=/.test(cells.join()))
    .toSorted((a, b) => countFilled(b) - countFilled(a))[0];
}

function countFilled({ cells }: Row): number {
  return cells.filter(Boolean).length;
}

function countAddresses(rows: readonly Row[], index: number): number {
  return rows.filter(({ cells }) => isAddress(cells[index] ?? '')).length;
}

function hasAddress({ cells }: Row): boolean {
  return cells.some(isAddress);
}
