// Usage events that a subscriber books in PostgreSQL: `inbox.once` with batches, against one call for each event.
import { Bus, json, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresInbox, pgTransactions } from '@trunkline/postgres';
import pg from 'pg';
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { postgresFolder } from '../../../libs/test-support/dist/postgres-folder.js';
import { startPostgres } from '../../../libs/test-support/dist/servers/postgres-server.js';
import { median, nowMs, scaled } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';

const Usage = topic('usage', json());
const CONCURRENCY = 8;
const BOOK = 'INSERT INTO usage SELECT unnest($1::int[])';

/** Each subscribes, and calls `booked` with the number of events after each commit. */
const SUBSCRIBERS = {
  single: (bus, inbox, booked) =>
    bus.subscribe(
      Usage,
      async (units, message) => {
        await inbox.once('usage', message, (sql) => sql.query(BOOK, [[units]]));
        booked(1);
      },
      { concurrency: CONCURRENCY },
    ),
  batch: (bus, inbox, booked) =>
    bus.subscribe(
      Usage,
      async (units, messages) => {
        await inbox.once('usage', messages, (sql, _, indexes) => sql.query(BOOK, [indexes.map((at) => units[at])]));
        booked(messages.length);
      },
      { concurrency: CONCURRENCY, batch: { size: 100, waitMs: 10 } },
    ),
};

/** The events a second at which a subscriber works off a backlog. */
async function measure(pool, subscribe, count) {
  const inbox = new PostgresInbox({ transaction: pgTransactions(pool) });
  await pool.query(`DROP TABLE IF EXISTS usage, trunkline_inbox; CREATE TABLE usage (units int); ${inbox.definition}`);
  const bus = new Bus({ service: 'billing', engine: memory(), clock: nodeClock, random: nodeRandom });
  try {
    await bus.start();
    await Promise.all(
      Array.from({ length: count }, (_, at) => bus.publish(Usage, at, { key: `customer-${at % 1_000}` })),
    );
    const startMs = nowMs();
    let left = count;
    await new Promise((resolve) => subscribe(bus, inbox, (events) => (left -= events) <= 0 && resolve()));
    const rate = (1_000 * count) / (nowMs() - startMs);
    const { rowCount } = await pool.query('SELECT FROM usage');
    if (rowCount !== count) throw new Error(`${rowCount} of ${count} events were booked`);
    return rate;
  } finally {
    await bus.drain();
    await inbox.close();
  }
}

export async function inboxSuite(report, runs, options) {
  if (!isAvailable('inbox', postgresFolder() === undefined ? 'PostgreSQL is not installed' : undefined)) return;
  const count = Math.ceil(scaled(10_000, options));
  const postgres = await startPostgres();
  const pool = new pg.Pool({ connectionString: postgres.url });
  try {
    const rates = { single: [], batch: [] };
    // The first round is the warm-up.
    for (let round = 0; round <= runs; round++)
      for (const [name, subscribe] of Object.entries(SUBSCRIBERS))
        rates[name].push(await measure(pool, subscribe, count));
    report.add({
      name: 'events through inbox.once in batches of 100',
      unit: '/s',
      ours: median(rates.batch.slice(1)),
      yardstickName: 'single calls',
      yardstick: median(rates.single.slice(1)),
      goal: { atLeast: 4, aim: 8 },
    });
  } finally {
    await pool.end();
    await postgres.close();
  }
}
