import type { DuckDBConnection } from '@duckdb/node-api';
import { sqlName } from '../data/sql-text.js';

const LABEL = /^((grand )?totals?|sum|(gesamt)?summe|gesamt|totaal|totale):?$/i;

/**
 * Returns a warning for each column that has a number in a final row of totals, which would be its `max()` and double its
 * `sum()`. The row stays, because it could be data.
 */
export async function totalsWarnings(
  connection: DuckDBConnection,
  source: string,
  names: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const lastCells = names.map((name) => `coalesce(trim(last(${sqlName(name)})), '')`);
  const [row = []] = (await connection.runAndReadAll(`SELECT ${lastCells.join(', ')} FROM ${source}`)).getRows();
  const cells = row.map(String);
  const label = cells.find((cell) => cell !== '') ?? '';
  if (!LABEL.test(label)) return new Map();
  const warning = `includes the last row, "${label}", which may hold totals; delete it, or filter it out in the query`;
  return new Map(names.filter((_, index) => /\d/.test(cells[index] ?? '')).map((name) => [name, warning]));
}
