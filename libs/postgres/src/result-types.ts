import { type Sql, rowsOf } from './sql.js';

/** One row with each type that the relay reads. */
export async function sampleRow(sql: Sql): Promise<Readonly<Record<string, unknown>> | undefined> {
  const [row] = await rowsOf(sql, `SELECT true AS flag, 'a'::bytea AS bytes, '[]'::text AS words`, []);
  return row;
}

/** Describes a type in the {@link sampleRow} with which the relay would never take its lock, or would drop payloads. */
export function wrongResultType(row: Readonly<Record<string, unknown>> | undefined): string | undefined {
  const describe = (expected: string, value: unknown): string =>
    `the queries of transaction(run) must return ${expected}, got ${typeof value}; ` +
    'change their type parsers, or use a PostgresOutbox with pgTransactions(pool)';
  if (row === undefined) return describe('their rows', row);
  if (row['flag'] !== true) return describe('boolean as a boolean', row['flag']);
  if (!(row['bytes'] instanceof Uint8Array)) return describe('bytea as a Uint8Array', row['bytes']);
  return row['words'] === '[]' ? undefined : describe('text as a string', row['words']);
}
