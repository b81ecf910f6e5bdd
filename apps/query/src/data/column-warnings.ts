import type { DuckDBConnection } from '@duckdb/node-api';
import type { SyntaxNode } from './sql-policy.js';
import { sqlName, sqlString } from './sql-text.js';

/** In the metadata of a converted file, the key of a column's warning is this prefix and the column's name. */
export const WARNING_KEY = 'trunkline.warning.';
const MAX_WARNINGS = 5;
const MAX_WARNING_LENGTH = 400;

/** A column whose type may not be what the file's author meant. */
export interface ColumnWarning {
  readonly column: string;
  readonly text: string;
}

export interface Table {
  readonly name: string;
  readonly warnings?: readonly ColumnWarning[];
}

export async function readWarnings(
  connection: DuckDBConnection,
  table: string,
  file: string,
): Promise<ColumnWarning[]> {
  const found = await connection.runAndReadAll(
    `SELECT decode(key), decode(value) FROM parquet_kv_metadata(${sqlString(file)})
      WHERE starts_with(key::VARCHAR, '${WARNING_KEY}')`,
  );
  return found.getRows().map(([key, problem]) => {
    const column = String(key).slice(WARNING_KEY.length);
    return { column, text: `column ${sqlName(column)} of ${table} ${String(problem)}`.slice(0, MAX_WARNING_LENGTH) };
  });
}

/** The warnings about the columns that a query names, and then about those that it may use without their names. */
export function warningsFor(query: readonly SyntaxNode[], tables: readonly Table[]): string[] {
  const namesIn = (...fields: string[]): Set<string> => {
    const values = query.flatMap((node) => fields.flatMap((field) => node[field]));
    return new Set(values.filter((name) => typeof name === 'string').map((name) => name.toLowerCase()));
  };
  const [tableNames, columnNames] = [namesIn('table_name'), namesIn('column_names', 'using_columns')];
  const all = tables.flatMap(({ name, warnings = [] }) => (tableNames.has(name.toLowerCase()) ? warnings : []));
  const named = all.filter(({ column }) => columnNames.has(column.toLowerCase()));
  const classes = namesIn('class');
  const mayUseAll = classes.has('star') || classes.has('positional_reference') || namesIn('column_name_alias').size > 0;
  const texts = [...new Set([...named, ...(mayUseAll ? all : [])])].map(({ text }) => text);
  const omitted = texts.splice(MAX_WARNINGS).length;
  return omitted === 0 ? texts : [...texts, `/tables lists the warnings for ${omitted} more of these columns`];
}
