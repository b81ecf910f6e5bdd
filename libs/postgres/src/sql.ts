import { TrunklineError } from '@trunkline/bus';

type Row = Readonly<Record<string, unknown>>;

/**
 * Runs statements in a transaction of yours. A client of `pg` and an `EntityManager` of TypeORM are such as they are; the
 * README has the lines for Drizzle and Knex.
 *
 * Placeholders are `$1`, `$2`, … in the order of the parameters, each once; parameters are texts, numbers, bytes and null.
 */
export interface Sql {
  query(text: string, parameters: unknown[]): Promise<unknown>;
}

/**
 * Runs `run` in a transaction of its own: commits when it resolves, rolls back when it rejects, and gives back what it gave.
 * In the isolation level READ COMMITTED, which is PostgreSQL's own.
 */
export type Transaction<S extends Sql = Sql> = <T>(run: (sql: S) => Promise<T>) => Promise<T>;

/** What a statement answered: rows, alone or in an object. */
export async function rowsOf(sql: Sql, text: string, parameters: unknown[]): Promise<readonly Row[]> {
  const answer = await sql.query(text, parameters);
  const rows: unknown = Array.isArray(answer) ? answer : Reflect.get(Object(answer) as object, 'rows');
  if (Array.isArray(rows)) return rows as readonly Row[];
  throw new TrunklineError('MISUSE', 'query(text, parameters) resolves with neither rows nor { rows }');
}

/** Sets our advisory locks apart from those of the application. */
const LOCK_CLASS = 1_953_656_427;

/** Takes the advisory lock of a table until the transaction ends. Resolves with false if another transaction has it. */
export async function tryLock(sql: Sql, table: string): Promise<boolean> {
  const [row] = await rowsOf(sql, `SELECT pg_try_advisory_xact_lock(${LOCK_CLASS}, hashtext($1)) AS taken`, [table]);
  return row?.['taken'] === true;
}

/** Explains the usual cause of a transaction that was rolled back although its callback resolved. */
export const SWALLOWED_ERROR_ADVICE =
  'PostgreSQL aborts a transaction when a statement fails; rethrow the error, or use a SAVEPOINT or ON CONFLICT';

/** Checks the name of a table, with or without its schema. Returns it. */
export function tableName(name: string): string {
  if (/^[a-z_][a-z0-9_]{0,62}(\.[a-z_][a-z0-9_]{0,50})?$/.test(name)) return name;
  throw new TrunklineError('MISUSE', `table "${name}": give a name of a-z 0-9 _, or schema.name`);
}
