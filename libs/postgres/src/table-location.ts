import { TrunklineError } from '@trunkline/bus';
import { waitAtMost } from '@trunkline/bus/engine';
import { nodeClock, withIsolatedContext } from '@trunkline/platform';
import { type Sql, type Transaction, rowsOf } from './sql.js';

/** The lookup needs a second connection, and the waiting transactions may hold all of them. */
const LOOKUP_WAIT_MS = 5_000;

/**
 * The schema in which the relay finds a table whose name has none. An application's transaction may have another
 * `search_path`, such as a tenant's, with a table that no relay reads.
 */
export class TableLocation {
  /** Quoted, if it needs that. */
  #schema: string | undefined;
  #lookup: Promise<void> | undefined;
  /** The lookup must not inherit the caller's transaction or tenant. */
  readonly #lookUp = withIsolatedContext<void, Promise<void>>(async () => {
    await this.transaction((sql) => this.find(sql));
  });

  constructor(
    private readonly name: string,
    private readonly transaction: Transaction,
  ) {}

  /** Undefined until the table has been found. */
  get qualifiedName(): string | undefined {
    return this.#schema && `${this.#schema}.${this.name}`;
  }

  /** The expression for the schema in which a statement finds the table. It is null if no other schema has one. */
  get ambiguousSchema(): string {
    return `CASE WHEN (SELECT count(*) FROM pg_class WHERE relname = '${this.name}') > 1 THEN ${this.#visibleSchema} END`;
  }

  /**
   * The expression that makes the bare name refer to the table `qualified`, a text expression, until the transaction ends.
   * A pooled connection may have kept the `search_path` of a tenant.
   */
  restoreSearchPath(qualified: string): string {
    return `CASE WHEN to_regclass('${this.name}') IS DISTINCT FROM to_regclass(${qualified})
  THEN set_config('search_path', ${schemaOf(qualified)} || ', ' || current_setting('search_path'), true) END`;
  }

  /** Call it in a transaction of the relay. It runs a query only until the table has been found. */
  async find(sql: Sql): Promise<void> {
    if (this.#schema !== undefined) return;
    const [row] = await rowsOf(sql, `SELECT ${this.#visibleSchema} AS schema`, []);
    if (typeof row?.['schema'] === 'string') this.#schema ??= row['schema'];
  }

  /** For a row that was written before the table had been found: rejects unless the relay reads `schema`. */
  async confirm(schema: string): Promise<void> {
    if (this.#schema === undefined) {
      this.#lookup ??= this.#lookUp().finally(() => (this.#lookup = undefined));
      await waitAtMost(nodeClock, LOOKUP_WAIT_MS, this.#lookup);
    }
    if (this.#schema === schema) return;
    const detail = `the outbox had not found its table yet, and its relay may not read ${schema}.${this.name}`;
    const advice = 'retry the transaction, or add the schema to the option table';
    throw new TrunklineError('STORE_UNAVAILABLE', `${detail}; ${advice}`);
  }

  get #visibleSchema(): string {
    return schemaOf(`'${this.name}'`);
  }
}

/** The expression for the schema of the table that a text expression names. */
function schemaOf(table: string): string {
  return `(SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass(${table}))`;
}
