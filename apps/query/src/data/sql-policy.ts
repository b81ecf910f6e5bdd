import type { DuckDBConnection } from '@duckdb/node-api';
import { QueryError } from './query-error.js';

export const FILE_READERS: readonly string[] = ['read_parquet', 'parquet_scan', 'parquet_schema', 'parquet_metadata'];

/**
 * Table functions that only read. Others change the whole instance although its configuration is locked (`enable_logging`),
 * or run SQL from a string that is not checked here (`query`). `file-policy.ts` limits the Parquet readers.
 */
const TABLE_FUNCTIONS: ReadonlySet<string> = new Set([
  'range',
  'generate_series',
  'unnest',
  'repeat',
  'repeat_row',
  'json_each',
  'json_tree',
  ...FILE_READERS,
  'duckdb_columns',
  'duckdb_functions',
  'duckdb_keywords',
  'duckdb_schemas',
  'duckdb_tables',
  'duckdb_types',
  'duckdb_views',
  'pg_timezone_names',
  'pragma_table_info',
  'pragma_version',
]);

/** Scalar functions that bind SQL from a string, or write to the instance's log. */
const FORBIDDEN_FUNCTIONS: ReadonlySet<string> = new Set(['json_serialize_plan', 'write_log']);

/** A `WITH` may also contain statements that write, such as `COPY`. Their nodes have other types. */
const READING_NODES: readonly string[] = ['SELECT_NODE', 'SET_OPERATION_NODE', 'RECURSIVE_CTE_NODE'];

/** DuckDB rewrites these to a SELECT, but has no syntax tree for them. */
const READ_ONLY_PRAGMA = /^\s*PRAGMA\s+(version|show_tables(_expanded)?|(table_info|show)\s*\(\s*'?\w+'?\s*\))[\s;]*$/i;

export type SyntaxNode = Readonly<Record<string, unknown>>;

/**
 * Returns the nodes of a query.
 *
 * Throws `QUERY_REFUSED` unless `sql` is a SELECT that calls only allowed functions. It checks DuckDB's own syntax tree, and
 * must run before the statement is prepared, because binding a table function already runs its code.
 */
export async function parseAllowed(connection: DuckDBConnection, sql: string): Promise<SyntaxNode[]> {
  if (READ_ONLY_PRAGMA.test(sql)) return [];
  const parsed = await connection.runAndReadAll('SELECT json_serialize_sql($1::VARCHAR)', [sql]);
  const tree: unknown = JSON.parse(String(parsed.value(0, 0)));
  if (field(tree, 'error') !== false) {
    const keyword = /^\s*(?!WITH\b)([a-z]+)/i.exec(sql)?.[1]?.toUpperCase();
    // A PIVOT that does not list its values is no plain SELECT, because DuckDB creates a type for them.
    const message = /\bpivot(_wider)?\b/i.test(sql)
      ? "send one SELECT statement, and list the values of each PIVOT, as in ON product IN ('anvil', 'bell')"
      : `${keyword ?? 'this'} statement rejected: only SELECT is allowed`;
    throw new QueryError('QUERY_REFUSED', message);
  }
  const nodes: SyntaxNode[] = [];
  const pending = [tree];
  while (pending.length > 0) {
    const node = pending.pop();
    if (typeof node !== 'object' || node === null) continue;
    assertNodeAllowed(node);
    nodes.push(node as SyntaxNode);
    pending.push(...Object.values(node));
  }
  return nodes;
}

function assertNodeAllowed(node: object): void {
  const type = field(node, 'type');
  if (typeof type === 'string' && type.endsWith('_NODE') && !READING_NODES.includes(type)) {
    throw new QueryError('QUERY_REFUSED', `${type.split('_')[0]} statement rejected: only SELECT is allowed`);
  }
  if (type === 'TABLE_FUNCTION') {
    const name = functionName(field(node, 'function'));
    if (TABLE_FUNCTIONS.has(name)) return;
    const allowed = [...TABLE_FUNCTIONS].join(', ');
    throw new QueryError('QUERY_REFUSED', `table function ${name} is not allowed; use one of ${allowed}`);
  }
  const name = functionName(node);
  if (FORBIDDEN_FUNCTIONS.has(name)) throw new QueryError('QUERY_REFUSED', `function ${name} is not allowed`);
}

export function functionName(node: unknown): string {
  const name = field(node, 'function_name');
  return typeof name === 'string' ? name.toLowerCase() : '';
}

export function field(node: unknown, name: string): unknown {
  return Reflect.get(Object(node) as object, name);
}
