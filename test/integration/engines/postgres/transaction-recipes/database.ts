import { afterAll, beforeAll, beforeEach } from '@jest/globals';
import { type PostgresServer, startPostgres } from '@trunkline/test-support';
import pg from 'pg';
import { postgresOutbox } from 'trunkline/postgres';
import { startPgBouncer } from './pgbouncer.js';

export interface Recipe {
  /** A module that exports `open(url, engine)`. Both Jest and plain Node load it. */
  path(): string;
  /** Selects the recipe that passes its own functions to `postgresOutbox`, as `open`'s third argument. */
  readonly usesFunctions?: boolean;
  /** What precedes `outbox` and `inbox` in the names of its tables. */
  readonly tablePrefix: string;
}

export type Database = ReturnType<typeof useDatabase>;

/** Runs a server for the enclosing `describe`, with new tables for each test. */
export function useDatabase({ tablePrefix }: Pick<Recipe, 'tablePrefix'>, { isPooled }: { isPooled: boolean }) {
  const outbox = `${tablePrefix}outbox`;
  const { definition } = postgresOutbox({
    current: () => undefined,
    transaction: (run) => run(),
    table: outbox,
    inbox: { table: `${tablePrefix}inbox` },
  });
  let server: PostgresServer;
  let pooler: PostgresServer | undefined;
  let admin: pg.Client;
  beforeAll(async () => {
    server = await startPostgres();
    if (isPooled) pooler = await startPgBouncer(server);
    admin = new pg.Client({ connectionString: server.url });
    await admin.connect();
  });
  beforeEach(async () => {
    await admin.query(`DROP SCHEMA IF EXISTS public, trunkline CASCADE; CREATE SCHEMA public; CREATE SCHEMA trunkline;
      CREATE TABLE entries (id serial PRIMARY KEY, text text); ${definition}`);
  });
  afterAll(async () => {
    await admin?.end();
    await pooler?.close();
    await server?.close();
  });
  const query = async (text: string) => (await admin.query<{ text: string }>(text)).rows;
  return {
    outbox,
    query,
    url: () => (pooler ?? server).url,
    isRelayed: async () => (await query(`SELECT FROM ${outbox}`)).length === 0,
    /** The committed entries that start with `prefix`, in order and without it. */
    entries: async (prefix = '') => {
      const rows = await query('SELECT text FROM entries ORDER BY id');
      return rows.flatMap(({ text }) => (text.startsWith(prefix) ? text.slice(prefix.length) : []));
    },
  };
}
