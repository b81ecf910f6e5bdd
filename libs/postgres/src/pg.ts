import { TrunklineError } from '@trunkline/bus';
import { SWALLOWED_ERROR_ADVICE, type Sql, type Transaction } from './sql.js';

/** The part of a `pg` pool that is used here. */
export interface PgPool<Client extends PgClient> {
  connect(): Promise<Client>;
}
export interface PgClient extends Sql {
  /** With an error, the pool discards the connection. */
  release(error?: Error | boolean): void;
}

/**
 * Runs transactions on a `pg` pool. A transaction rejects if its connection is dropped, or if PostgreSQL rolls it back at
 * COMMIT. Once it has failed, its client rejects all queries. Applies {@link handleConnectionErrors} to the pool.
 */
export function pgTransactions<Client extends PgClient>(pool: PgPool<Client>): Transaction<Client> {
  handleConnectionErrors(pool);
  return async (run) => {
    const client = await pool.connect();
    ignoreErrorEvents(client); // `pool` may be a wrapper that emits no events.
    let [isReusable, hasFailed] = [true, false];
    try {
      await client.query('BEGIN', []);
      const result = await run(guarded(client, () => hasFailed));
      const response = await client.query('COMMIT', []);
      if (Reflect.get(Object(response) as object, 'command') !== 'ROLLBACK') return result;
      throw new TrunklineError('HANDLER_FAILED', `the transaction was rolled back: ${SWALLOWED_ERROR_ADVICE}`);
    } catch (reason) {
      hasFailed = true;
      isReusable = await tryRollback(client);
      throw reason;
    } finally {
      client.release(!isReusable);
    }
  };
}

/**
 * One branch of a `Promise.all` may still be running when another has failed their transaction. Its statements would then
 * commit by themselves, or with the next transaction on the connection.
 */
function guarded<Client extends PgClient>(client: Client, hasFailed: () => boolean): Client {
  const query = (...args: Parameters<Sql['query']>): unknown =>
    hasFailed()
      ? Promise.reject(new TrunklineError('MISUSE', 'the transaction of this statement has already failed'))
      : client.query(...args);
  return new Proxy(client, {
    get(target, name): unknown {
      if (name === 'query') return query;
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' && name !== 'constructor' ? value.bind(target) : value;
    },
  });
}

/**
 * Keeps a dropped connection of a `pg` pool from crashing the process. `pg` emits an `error` event for it, which is fatal
 * without a listener. Statements on that connection still reject, and the pool replaces it.
 *
 * Call it for a pool that Drizzle or Kysely uses. TypeORM, Prisma, Knex and {@link pgTransactions} add their own listeners.
 */
export function handleConnectionErrors(pool: PgPool<PgClient>): void {
  if (!isEmitter(pool) || handled.has(pool)) return;
  ignoreErrorEvents(pool);
  pool.on('acquire', ignoreErrorEvents);
}

interface Emitter {
  on(event: string, listener: (value: object) => void): unknown;
}

const handled = new WeakSet<object>();

function ignoreErrorEvents(source: object): void {
  if (!isEmitter(source) || handled.has(source)) return;
  handled.add(source);
  source.on('error', () => {});
}

function isEmitter(value: object): value is Emitter {
  return 'on' in value && typeof value.on === 'function';
}

async function tryRollback(client: Sql): Promise<boolean> {
  try {
    await client.query('ROLLBACK', []);
    return true;
  } catch {
    return false;
  }
}
