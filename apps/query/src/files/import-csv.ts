import { createReadStream } from 'node:fs';
import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { DuckDBConnection } from '@duckdb/node-api';
import { sqlName, sqlString } from '../data/sql-text.js';
import { typedColumn } from './column-types.js';
import { type CsvLayout, csvLayout } from './csv-layout.js';
import { fileText } from './file-text.js';

const SAMPLE_BYTES = 262_144;

/** Converts a CSV file to Parquet, in steps that each stream from one file to the next. */
export async function importCsv(
  connection: DuckDBConnection,
  path: string,
  encoding: string,
  target: string,
): Promise<void> {
  const scratch = await mkdtemp(`${target}.`);
  const [utf8, untyped, typed] = [
    join(scratch, 'utf8.csv'),
    join(scratch, 'untyped.parquet'),
    join(scratch, 'typed.parquet'),
  ];
  try {
    await writeFile(utf8, fileText(path, encoding));
    const layout = csvLayout(await text(createReadStream(utf8, { end: SAMPLE_BYTES })));
    await connection.run(`COPY (${selectText(utf8, layout)}) TO ${sqlString(untyped)}`);
    const columns: string[] = [];
    for (const name of layout.names)
      columns.push(await typedColumn(connection, sqlString(untyped), name, layout.delimiter));
    await connection.run(`COPY (SELECT ${columns.join(', ')} FROM ${sqlString(untyped)}) TO ${sqlString(typed)}`);
    await rename(typed, target);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Selects the rows that are not blank, as text. */
function selectText(path: string, { delimiter, skippedRows, names, isPadded }: CsvLayout): string {
  const columns = names.map((name) => `${sqlString(name)}: 'VARCHAR'`).join(', ');
  const values = names.map(sqlName).map((name) => (isPadded ? `nullif(ltrim(${name}), '') AS ${name}` : name));
  return `SELECT ${values.join(', ')} FROM read_csv(${sqlString(path)}, auto_detect = false, header = true, skip = ${skippedRows},
      delim = ${sqlString(delimiter)}, quote = '"', escape = '"', buffer_size = 4194304, columns = {${columns}})
    WHERE coalesce(${names.map(sqlName).join(', ')}) IS NOT NULL`;
}
