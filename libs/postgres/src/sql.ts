import { TrunklineError } from '@trunkline/bus';

type Row = Readonly<Record<string, unknown>>;

/**
 * Runs statements in one of your transactions. A `pg` client and a TypeORM `EntityManager` implement it as they are;
 * docs/reference/sql-libraries.md has adapters for Prisma, Kysely, Drizzle and Knex.
 *
 * Placeholders are `$1`, `$2` and so on, each used once and in parameter order. Parameters are strings, numbers, bytes
 * or null.
 */
export interface Sql {
  query(text: string, parameters: unknown[]): Promise<unknown>;
}

/**
 * Runs `run` in a new transaction and resolves with its result. It commits if `run` resolves and rolls back if it
 * rejects. It may have any isolation level: `inbox.once` keeps that, and a relay lowers its own to READ COMMITTED.
 */
export type Transaction<S extends Sql = Sql> = <T>(run: (sql: S) => Promise<T>) => Promise<T>;

/** Runs a query and returns its rows. Libraries return either an array or an object with `rows`. */
export async function rowsOf(sql: Sql, text: string, parameters: unknown[]): Promise<readonly Row[]> {
  const result = await sql.query(text, parameters);
  const rows: unknown = Array.isArray(result) ? result : Reflect.get(Object(result) as object, 'rows');
  if (Array.isArray(rows)) return rows as readonly Row[];
  throw new TrunklineError('MISUSE', 'query(text, parameters) must resolve with an array of rows or with { rows }');
}

/** Separates Trunkline's advisory locks from those of the application. */
const LOCK_CLASS = 1_953_656_427;

/** The expression that takes the advisory lock named `$1` until the transaction ends, and is false if it is taken. */
export const TRY_LOCK = `pg_try_advisory_xact_lock(${LOCK_CLASS}, hashtext($1))`;
/** Like {@link TRY_LOCK} for the part `$2`. It excludes the lock of the whole, but not that of another part. */
export const TRY_LOCK_PART = `CASE WHEN pg_try_advisory_xact_lock_shared(${LOCK_CLASS}, hashtext($1))
  THEN pg_try_advisory_xact_lock(${LOCK_CLASS}, hashtext($2)) END`;

/** Takes the advisory lock of a table until the transaction ends. Resolves with false if another transaction has it. */
export async function tryLock(sql: Sql, table: string): Promise<boolean> {
  const [row] = await rowsOf(sql, `SELECT ${TRY_LOCK} AS taken`, [table]);
  return row?.['taken'] === true;
}

/** Explains the usual cause of a transaction that was rolled back although its callback resolved. */
export const SWALLOWED_ERROR_ADVICE =
  'PostgreSQL aborts a transaction when a statement fails; rethrow the error, or use a SAVEPOINT or ON CONFLICT';

/** Validates and returns a table name, which may include its schema. */
export function tableName(name: string): string {
  if (/^[a-z_][a-z0-9_]{0,62}(\.[a-z_][a-z0-9_]{0,50})?$/.test(name)) return name;
  throw new TrunklineError('MISUSE', `table must be a name or schema.name made of a-z 0-9 _, got "${name}"`);
}
