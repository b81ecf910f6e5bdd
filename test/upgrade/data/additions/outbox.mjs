import { Bus } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import pg from 'pg';

/** Runs `use` with an outbox whose bus has these options and has not started. */
export async function withOutbox({ url }, options, use) {
  const bus = new Bus({ service: 'billing', engine: memory(), clock: nodeClock, random: nodeRandom, ...options });
  const pool = new pg.Pool({ connectionString: url });
  const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
  try {
    return await use({ pool, bus, outbox });
  } finally {
    await outbox.close();
    await Promise.all([bus.close(), pool.end()]);
  }
}
