import type { Json } from '@duckdb/node-api';
import Papa from 'papaparse';
import { cellText } from '../data/cell-text.js';
import type { ResultColumn } from '../data/database.js';

/** How a result is written to an HTTP response. */
export interface RowFormat {
  readonly headers: Readonly<Record<string, string>>;
  heading(columns: readonly ResultColumn[]): string;
  rows(json: string, columns: readonly ResultColumn[]): string;
  error(text: string): string;
}

const NUMERIC_TYPE = /^(U?(TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|DECIMAL\(.*\))$/;
/** Spreadsheets run such a cell as a formula, even if it is quoted. */
const FORMULA = /^(\s*[=+\-@＝＋－＠]|[\t\r])/;

export const ROW_FORMATS = {
  json: {
    headers: { 'content-type': 'application/x-ndjson', 'content-disposition': 'inline; filename="rows.jsonl"' },
    heading: (columns) => `${JSON.stringify(columns.map(({ name, type }) => ({ name, type })))}\n`,
    // Each row is already on its own line, so a large result is converted without parsing it.
    rows: (json) => json.slice('[\n'.length, -']'.length).replaceAll(',\n', '\n'),
    error: (error) => `${JSON.stringify({ error })}\n`,
  },
  csv: {
    headers: { 'content-type': 'text/csv; charset=utf-8', 'content-disposition': 'attachment; filename="rows.csv"' },
    // Excel needs the byte order mark to recognize UTF-8.
    heading: (columns) => `\uFEFF${csvLines([columns.map(({ name }) => asText(name))])}`,
    rows: (json, columns) => {
      const isNumeric = columns.map(({ type }) => NUMERIC_TYPE.test(type));
      const rows = JSON.parse(json) as Json[][];
      const cell = (value: Json, index: number): Json => {
        const text = cellText(value, columns[index]?.type);
        return isNumeric[index] ? text : asText(text);
      };
      return csvLines(rows.map((row) => row.map(cell)));
    },
    error: (error) => csvLines([[`error: ${error}`]]),
  },
} satisfies Record<string, RowFormat>;

function asText(text: string | null): string | null {
  return text !== null && FORMULA.test(text) ? `'${text}` : text;
}

/** Also quotes the empty string, to distinguish it from NULL, and the delimiters of other locales. */
function csvLines(rows: Json[][]): string {
  return `${Papa.unparse(rows, { quotes: (value) => typeof value === 'string' && /^$|[;\t]/.test(value) })}\r\n`;
}
