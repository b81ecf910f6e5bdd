import { resolve } from 'node:path';
import { QueryError } from './query-error.js';
import { FILE_READERS, type SyntaxNode, field, functionName } from './sql-policy.js';

/**
 * Throws `QUERY_REFUSED` if a query may read a file that is not a table's. DuckDB's `allowed_paths` is not enough, because
 * DuckDB always allows its temporary directory, which holds the rows of other queries.
 */
export function assertOnlyTableFiles(query: readonly SyntaxNode[], files: readonly string[]): void {
  for (const path of query.flatMap(pathsIn)) {
    if (files.some((file) => resolve(file) === resolve(path))) continue;
    throw new QueryError(
      'QUERY_REFUSED',
      `Permission Error: Cannot access file "${path}": put it in the folder QUERY_FILES`,
    );
  }
}

function pathsIn(node: SyntaxNode): string[] {
  if (FILE_READERS.includes(functionName(node))) return constants(field(node['children'], '0'));
  // DuckDB reads the file that the parts of an unknown table name spell together, if that has an extension.
  const name = [node['catalog_name'], node['schema_name'], node['table_name']].filter(Boolean).join('.');
  return /[/\\]/.test(name) && name.includes('.') ? [name] : [];
}

function constants(argument: unknown): string[] {
  if (functionName(argument) === 'list_value') return (field(argument, 'children') as unknown[]).flatMap(constants);
  const value = field(field(argument, 'value'), 'value');
  if (field(argument, 'class') === 'CONSTANT' && typeof value === 'string') return [value];
  throw new QueryError('QUERY_REFUSED', "a computed path is not allowed: use the table's name");
}
