import { homedir } from 'node:os';
import { resolve } from 'node:path';
import { QueryError } from './query-error.js';
import { FILE_READERS, type SyntaxNode, field, functionName } from './sql-policy.js';

/**
 * The table functions that read Parquet files. Their argument cannot be a column, so DuckDB treats a name in double
 * quotes there as a path.
 */
const SCANS: readonly string[] = ['read_parquet', 'parquet_scan'];

/**
 * Throws `QUERY_REFUSED` if a query may read a file that is not a table's. DuckDB's `allowed_paths` is not enough, because
 * DuckDB always allows its temporary directory, which holds the rows of other queries.
 */
export function assertOnlyTableFiles(query: readonly SyntaxNode[], files: readonly string[]): void {
  for (const path of query.flatMap(pathsIn)) {
    const expanded = path.replace(/^~/, () => homedir()).replace(/^file:\/\/(?=\/)/, '');
    if (files.some((file) => resolve(file) === resolve(expanded))) continue;
    throw new QueryError(
      'QUERY_REFUSED',
      `Permission Error: Cannot access file "${path}": query each file of the folder QUERY_FILES by its table name, which /tables lists`,
    );
  }
}

function pathsIn(node: SyntaxNode): string[] {
  const reader = functionName(node);
  if (FILE_READERS.includes(reader))
    return listItems(childrenOf(node)[0]).map((item) => constantText(item, SCANS.includes(reader)));
  // For an unknown table name, DuckDB joins its catalog, schema and table with dots, and reads the result as a file
  // path if it has an extension.
  const name = [node['catalog_name'], node['schema_name'], node['table_name']].filter(Boolean).join('.');
  return /[/\\]/.test(name) && name.includes('.') ? [name] : [];
}

function listItems(argument: unknown): unknown[] {
  const isList = functionName(argument) === 'list_value' || field(argument, 'type') === 'ARRAY_CONSTRUCTOR';
  return isList ? childrenOf(argument) : [argument];
}

/**
 * The text of a path argument, which must be a string constant, or a cast or concatenation of constants. Any other
 * expression is rejected, because it could have a different value when the query runs.
 */
function constantText(node: unknown, allowsName: boolean): string {
  const value = field(field(node, 'value'), 'value');
  if (field(node, 'class') === 'CONSTANT' && typeof value === 'string') return value;
  const names = field(node, 'column_names');
  if (Array.isArray(names) && allowsName) return names.join('.');
  if (field(field(node, 'cast_type'), 'id') === 'VARCHAR') return constantText(field(node, 'child'), false);
  // In `path.concat('a')`, the first argument is parsed as a schema.
  if (['||', 'concat'].includes(functionName(node)) && !field(node, 'schema')) {
    const parts = childrenOf(node).map((child) => constantText(child, false));
    return parts.join('');
  }
  throw new QueryError('QUERY_REFUSED', "a computed path is not allowed: use the table's name");
}

function childrenOf(node: unknown): unknown[] {
  return (field(node, 'children') ?? []) as unknown[];
}
