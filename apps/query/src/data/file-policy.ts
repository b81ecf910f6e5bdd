import { homedir } from 'node:os';
import { parse, resolve } from 'node:path';
import type { Table } from './column-warnings.js';
import { QueryError } from './query-error.js';
import { FILE_READERS, type SyntaxNode, field, functionName } from './sql-policy.js';
import { sqlName } from './sql-text.js';

/**
 * The table functions that read Parquet files. Their argument cannot be a column, so DuckDB treats a name in double
 * quotes there as a path.
 */
const SCANS: readonly string[] = ['read_parquet', 'parquet_scan'];

/**
 * Throws `QUERY_REFUSED` if a query may read a file that is not a table's. DuckDB's `allowed_paths` is not enough, because
 * DuckDB always allows its temporary directory, which holds the rows of other queries.
 */
export function assertOnlyTableFiles(
  query: readonly SyntaxNode[],
  files: readonly string[],
  tables: readonly Table[],
): void {
  for (const path of query.flatMap(pathsIn)) {
    const expanded = path.replace(/^~/, () => homedir()).replace(/^file:\/\/(?=\/)/, '');
    if (!files.some((file) => resolve(file) === resolve(expanded))) throw fileError(path, tables);
  }
}

/** The error for a query that reads a file. It names the table that the author probably meant. */
export function fileError(path: string, tables: readonly Table[]): QueryError {
  const file = parse(path.toLowerCase());
  const table = tables.find(({ name }) => [file.base, file.name].includes(name.toLowerCase()));
  const message =
    table === undefined
      ? `Permission Error: Cannot access file "${path}": query each file of the folder QUERY_FILES by its table name, which /tables lists`
      : `a query cannot read files; use the table's name: FROM ${sqlName(table.name)}`;
  return new QueryError('QUERY_REFUSED', message);
}

function pathsIn(node: SyntaxNode): string[] {
  const reader = functionName(node);
  if (FILE_READERS.includes(reader))
    return listItems(childrenOf(node)[0]).map((item) => constantText(item, SCANS.includes(reader)));
  // For an unknown table name, DuckDB joins its parts with dots, and reads the result as a file path if it has an
  // extension.
  const name = qualifiedName(node).join('.');
  return /[/\\]/.test(name) && name.includes('.') ? [name] : [];
}

function listItems(argument: unknown): unknown[] {
  const isList =
    (functionName(argument) === 'list_value' && isPlainCall(argument)) ||
    field(argument, 'type') === 'ARRAY_CONSTRUCTOR';
  return isList ? childrenOf(argument) : [argument];
}

/**
 * The text of a path argument, which must be a string constant, or a cast or concatenation of constants. Any other
 * expression is rejected, because it could have a different value when the query runs.
 */
function constantText(node: unknown, allowsName: boolean): string {
  const literal = field(node, 'literal');
  if (field(literal, 'kind') === 'STRING') return String(field(literal, 'text'));
  const names = field(node, 'column_names');
  if (Array.isArray(names) && allowsName) return names.join('.');
  const castType = String(field(field(node, 'type_expr'), 'type_name'));
  if (/^(varchar|text|string)$/i.test(castType)) return constantText(field(node, 'child'), false);
  if (['||', 'concat'].includes(functionName(node)) && isPlainCall(node)) {
    const parts = childrenOf(node).map((child) => constantText(child, false));
    return parts.join('');
  }
  throw new QueryError('QUERY_REFUSED', "a computed path is not allowed: use the table's name");
}

/** The positional arguments of a function, or the operands of an operator. */
function childrenOf(node: unknown): unknown[] {
  const args = field(node, 'arguments') as unknown[] | undefined;
  if (args === undefined) return (field(node, 'children') ?? []) as unknown[];
  return args.filter((argument) => !field(argument, 'name')).map((argument) => field(argument, 'expression'));
}

/** Whether `childrenOf` has every argument. It lacks named ones, and `path` in `path.concat('a')`, a part of the name. */
function isPlainCall(node: unknown): boolean {
  return qualifiedName(node).length === 1 && childrenOf(node).length === (field(node, 'arguments') as unknown[]).length;
}

function qualifiedName(node: unknown): string[] {
  return (field(field(node, 'qualified_name'), 'path') ?? []) as string[];
}
