// The rows of the `outbox` option: tracked jobs for both stores, and the placeholder of a send that outlived its
// transaction.
import { AsyncLocalStorage } from 'node:async_hooks';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { queue, text, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
// Earlier commits, with which this file is also bundled, lack `postgresOutbox`.
import * as postgres from '@trunkline/postgres';
import { withOutbox } from '../outbox.mjs';

const Invoices = queue('invoices', text(), { tracked: true, keepPayloads: true });
const Quotes = queue('quotes', text(), { tracked: true, result: text(), keepFinishedCount: 0 });
const Audit = topic('audit', text());

export function write(store) {
  const storage = new AsyncLocalStorage();
  let transaction;
  const outbox = postgres.postgresOutbox({ current: () => storage.getStore(), transaction: (run) => transaction(run) });
  const stall = (next) => (exchange) => (exchange.payload === 'late' ? new Promise(() => {}) : next(exchange));
  // The bus does not start, so it relays nothing.
  return withOutbox(store, { outbox, sendInterceptors: [stall] }, async ({ pool, bus }) => {
    transaction = (run) => postgres.pgTransactions(pool)((sql) => storage.run(sql, run));
    await pool.query(outbox.definition);
    await transaction(async () => {
      void bus.publish(Audit, 'late');
      await bus.enqueue(Invoices, 'rent', { id: 'a' });
      await bus.enqueue(Quotes, 'gold', { id: 'b' });
    });
  });
}

export async function read(store) {
  const logBased = memory();
  delete logBased.capabilities.jobs;
  return {
    // Without `tracking` in its row, only a worker would record the job.
    logBased: await afterRelay(store, logBased, async (bus) => {
      const { state, payload } = await bus.job(Invoices, 'a').status({ payload: true });
      return { state, payload };
    }),
    jobStore: await afterRelay(store, memory(), async (bus) => {
      const job = bus.job(Quotes, 'b');
      bus.work(Quotes, (metal) => `price of ${metal}`);
      while ((await job.status()) !== undefined) await sleep(20);
      return { result: await job.result() };
    }),
  };
}

function afterRelay(store, engine, inspect) {
  return withOutbox(store, { engine }, async ({ pool, bus }) => {
    await pool.query(`DROP SCHEMA public CASCADE; CREATE SCHEMA public; ${readFileSync('tables.sql', 'utf8')}`);
    const reported = [];
    const logger = { ...silentLogger, error: (line) => reported.push(line.split(':')[0]) };
    const relay = new postgres.PostgresOutbox({ bus, logger, transaction: postgres.pgTransactions(pool) });
    await bus.start();
    relay.start();
    while ((await pool.query('SELECT FROM trunkline_outbox')).rowCount > 0) await sleep(20);
    await relay.close();
    return { reported, ...(await inspect(bus)) };
  });
}

export const expected = () => ({
  logBased: { reported: ['audit'], state: 'waiting', payload: 'rent' },
  jobStore: { reported: ['audit'], result: 'price of gold' },
});
