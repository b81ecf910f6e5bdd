// Keeps the open transaction of `pg` in the async context, as `prismaOutbox` and `typeOrmOutbox` do for their clients.
import { AsyncLocalStorage } from 'node:async_hooks';
import { Pool, type PoolClient } from 'pg';
import { pgTransactions } from 'trunkline/postgres';

const connectionString = process.env['DATABASE_URL'];
if (!connectionString) throw new Error('set DATABASE_URL, or start this with `npm run example outbox`');
export const pool = new Pool({ connectionString, max: 1 }); // PGlite takes one connection. A server needs no `max`.

const begin = pgTransactions<PoolClient>(pool);
const storage = new AsyncLocalStorage<{ client?: PoolClient }>();

export const current = (): PoolClient | undefined => storage.getStore()?.client;

export function transaction<T>(run: () => Promise<T>): Promise<T> {
  return begin(async (client) => {
    const scope: { client?: PoolClient } = { client };
    try {
      return await storage.run(scope, run);
    } finally {
      delete scope.client; // A callback that runs later must not use the connection.
    }
  });
}

/** Runs a statement in the open transaction, if there is one. */
export async function execute(text: string, parameters: unknown[]): Promise<void> {
  await (current() ?? pool).query(text, parameters);
}
