import type { Json } from '@duckdb/node-api';
import { shownRow } from '../data/cell-text.js';
import type { ResultColumn } from '../data/database.js';
import type { QueryPage } from '../gen/trunkline/query/v1/query_pb.js';

const PAGE_ROWS = 10;

/** Some rows of a result, as the live page shows them. */
export interface TablePage {
  readonly columns: readonly string[];
  readonly rows: readonly (readonly (string | null)[])[];
}

/** Reads the ten rows that follow `offset`. The rows before them are not parsed, and those after them are not read. */
export async function tablePage(result: AsyncIterable<QueryPage>, offset: number): Promise<TablePage> {
  const columns: ResultColumn[] = [];
  const rows: Json[][] = [];
  let toSkip = offset;
  for await (const page of result) {
    columns.push(...page.columns);
    if (toSkip < page.rowCount) {
      const all = JSON.parse(Buffer.from(page.rowsJson).toString()) as Json[][];
      if (rows.push(...all.slice(toSkip, toSkip + PAGE_ROWS - rows.length)) === PAGE_ROWS) break;
    }
    toSkip = Math.max(0, toSkip - page.rowCount);
  }
  return { columns: columns.map(({ name }) => name), rows: rows.map((row) => shownRow(row, columns)) };
}
