import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { DuckDBConnection } from '@duckdb/node-api';
import { readLineBatches } from '@trunkline/platform';
import { WARNING_KEY } from '../data/column-warnings.js';
import { sqlName, sqlString } from '../data/sql-text.js';
import { emptyBlankLines } from './blank-lines.js';
import { typedColumn } from './column-types.js';
import { type CsvLayout, csvLayout } from './csv-layout.js';
import { totalsWarnings } from './totals-row.js';

const SAMPLE_LENGTH = 262_144;
/** DuckDB rejects a longer row anyway. */
const MAX_LINE_LENGTH = 4_194_304;
/** The most rows in a Parquet row group, which is DuckDB's default. */
const MAX_GROUP_ROWS = 122_880;
/**
 * The bytes of DuckDB's memory that an import is assumed to need for each value in a row group, and for each byte of
 * the group's data.
 */
const MEMORY_PER_VALUE = 256;
const MEMORY_PER_BYTE = 16;

/** Converts a CSV file to Parquet, in steps that each stream from one file to the next. */
export async function importCsv(
  connection: DuckDBConnection,
  path: string,
  encoding: string | undefined,
  target: string,
  { workDir, maxMemoryBytes }: { readonly workDir: string; readonly maxMemoryBytes: number },
): Promise<void> {
  const scratch = await mkdtemp(join(workDir, 'import-'));
  const [utf8, untyped, typed] = [
    join(scratch, 'utf8.csv'),
    join(scratch, 'untyped.parquet'),
    join(scratch, 'typed.parquet'),
  ];
  try {
    const layout = csvLayout(await readSample(fileLines(path, encoding)));
    const rowGroups = rowGroupOptions(layout.names.length, maxMemoryBytes);
    await writeFile(utf8, emptyBlankLines(fileLines(path, encoding), layout.delimiter));
    await connection.run(`COPY (${selectText(utf8, layout)}) TO ${sqlString(untyped)} (${rowGroups})`);
    const columns: string[] = [];
    const warnings: string[] = [];
    const totals = await totalsWarnings(connection, sqlString(untyped), layout.names);
    for (const name of layout.names) {
      const { sql, warning = totals.get(name) } = await typedColumn(
        connection,
        sqlString(untyped),
        name,
        layout.delimiter,
      );
      columns.push(`${sql} AS ${sqlName(name)}`);
      if (warning !== undefined) warnings.push(`${sqlString(WARNING_KEY + name)}: ${sqlString(warning)}`);
    }
    const options = warnings.length === 0 ? rowGroups : `${rowGroups}, KV_METADATA {${warnings.join(', ')}}`;
    await connection.run(
      `COPY (SELECT ${columns.join(', ')} FROM ${sqlString(untyped)}) TO ${sqlString(typed)} (${options})`,
    );
    await rename(typed, target);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/**
 * The COPY options that keep a Parquet row group within the memory limit. DuckDB holds a whole row group in memory,
 * with a dictionary for each column whose size depends on the number of rows.
 */
function rowGroupOptions(columnCount: number, maxMemoryBytes: number): string {
  const rows = Math.min(MAX_GROUP_ROWS, Math.ceil(maxMemoryBytes / MEMORY_PER_VALUE / columnCount));
  return `ROW_GROUP_SIZE ${rows}, ROW_GROUP_SIZE_BYTES ${Math.ceil(maxMemoryBytes / MEMORY_PER_BYTE)}`;
}

/** DuckDB cannot read the file itself, because it knows few encodings, and rejects mixed line endings. */
function fileLines(path: string, encoding: string | undefined): AsyncIterable<string[]> {
  const names = { name: basename(path), encodingOption: 'QUERY_FILES_ENCODING' };
  return readLineBatches(path, { ...names, encoding, maxLineLength: MAX_LINE_LENGTH });
}

async function readSample(batches: AsyncIterable<string[]>): Promise<string> {
  let sample = '';
  for await (const lines of batches) {
    sample += lines.map((line) => `${line}\n`).join('');
    if (sample.length >= SAMPLE_LENGTH) break;
  }
  return sample.replaceAll(/^ +$/gm, '');
}

/** Selects the rows that are not blank, as text. */
function selectText(path: string, { delimiter, skippedRows, names, isPadded }: CsvLayout): string {
  const columns = names.map((name) => `${sqlString(name)}: 'VARCHAR'`).join(', ');
  const values = names.map(sqlName).map((name) => (isPadded ? `nullif(ltrim(${name}), '') AS ${name}` : name));
  return `SELECT ${values.join(', ')} FROM read_csv(${sqlString(path)}, auto_detect = false, header = true, skip = ${skippedRows},
      delim = ${sqlString(delimiter)}, quote = '"', escape = '"', buffer_size = 4194304, columns = {${columns}})
    WHERE trim(concat(${names.map(sqlName).join(', ')})) <> ''`;
}
