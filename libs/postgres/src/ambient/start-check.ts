import { TrunklineError } from '@trunkline/bus';
import { isLevelFixed, setReadCommitted } from '../read-committed.js';
import { sampleRow, wrongResultType } from '../result-types.js';
import { TRANSACTION_ID } from '../snapshot.js';
import { type Sql, rowsOf } from '../sql.js';

export interface RequiredTable {
  readonly name: string;
  readonly definition: string;
}

export function definitionOf(tables: readonly RequiredTable[]): string {
  const schemas = new Set(tables.flatMap(({ name }) => name.split('.').slice(0, -1)));
  const statements = [...schemas].map((schema) => `CREATE SCHEMA IF NOT EXISTS ${schema}`);
  return [...statements, ...tables.map(({ definition }) => definition)].map((text) => `${text};`).join('\n');
}

export function misuse(detail: string): TrunklineError {
  return new TrunklineError('MISUSE', `postgresOutbox: ${detail}`);
}

/** Throws `MISUSE`, with the SQL to run, if a table is missing. */
export async function checkTables(sql: Sql, tables: readonly RequiredTable[]): Promise<void> {
  const missing: RequiredTable[] = [];
  for (const table of tables)
    if ((await valueOf(sql, 'to_regclass($1::text)::text', [table.name])) === null) missing.push(table);
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(' and ');
  throw misuse(`the database lacks ${names}; run this SQL in a migration:\n${definitionOf(missing)}`);
}

/** Checks that the relay can lower its isolation level. Call it before any other statement of the transaction. */
export async function checkIsolation(sql: Sql): Promise<void> {
  try {
    await setReadCommitted(sql);
  } catch (reason) {
    if (!isLevelFixed(reason)) throw reason;
    throw misuse('transaction(run) must use READ COMMITTED, or run no query before it calls run');
  }
}

/** A test's mock that returns no rows may start. The relay reports it. */
export async function checkResultTypes(sql: Sql): Promise<void> {
  const row = await sampleRow(sql);
  const problem = row && wrongResultType(row);
  if (problem !== undefined) throw misuse(problem);
}

/** Libraries fall back to their pool outside a transaction, where every statement commits by itself. */
export async function checkIsTransaction(sql: Sql): Promise<void> {
  const first = await valueOf(sql, TRANSACTION_ID);
  if (first === (await valueOf(sql, TRANSACTION_ID))) return;
  throw misuse('current() must return the open transaction or undefined, but its result is not in a transaction');
}

async function valueOf(sql: Sql, expression: string, parameters: unknown[] = []): Promise<unknown> {
  const [row] = await rowsOf(sql, `SELECT ${expression} AS value`, parameters);
  return row?.['value'];
}
