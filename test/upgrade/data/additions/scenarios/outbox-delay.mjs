// An outbox row whose due time is by the database's clock. Its writer's clock is a century ahead.
import { readFileSync } from 'node:fs';
import { Bus, queue, text } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import pg from 'pg';

const Reminders = queue('reminders', text());
const CENTURY_MS = 36_500 * 86_400_000;

export function write(store) {
  return withOutbox(store, { ...nodeClock, nowMs: () => Date.now() + CENTURY_MS }, async ({ pool, outbox }) => {
    await pool.query(outbox.definition);
    await outbox.publish(pool, Reminders, 'pay', { delayMs: 100 });
  });
}

export function read(store) {
  return withOutbox(store, nodeClock, async ({ pool, bus, outbox }) => {
    await pool.query(readFileSync('tables.sql', 'utf8'));
    const job = new Promise((resolve) => bus.work(Reminders, (payload) => resolve({ payload })));
    await bus.start();
    outbox.start();
    return await job;
  });
}

export const expected = () => ({ payload: 'pay' });

async function withOutbox({ url }, clock, use) {
  const bus = new Bus({ service: 'billing', engine: memory(), clock, random: nodeRandom });
  const pool = new pg.Pool({ connectionString: url });
  const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
  try {
    return await use({ pool, bus, outbox });
  } finally {
    await outbox.close();
    await Promise.all([bus.close(), pool.end()]);
  }
}
