// Outbox rows whose labels name their stores. An engine in memory sends only the row of another one, and a relay on a
// remote server sends the rest.
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { text, topic } from '@trunkline/bus';
import { EmbeddedBroker, embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { withOutbox } from '../outbox.mjs';

const Ledger = topic('ledger', text(), { partitions: 1 });

export async function write(store) {
  const engines = { directory: embedded({ dataDir: 'broker' }), memory: embedded({ memory: true }) };
  for (const [entry, engine] of Object.entries(engines)) {
    // The bus does not start, so it creates no directory.
    await withOutbox(store, { engine }, async ({ pool, outbox }) => {
      await pool.query(outbox.definition);
      await outbox.publish(pool, Ledger, entry);
    });
  }
}

export async function read(store) {
  await withOutbox(store, {}, ({ pool }) => pool.query(readFileSync('tables.sql', 'utf8')));
  const inMemory = await relay(store, embedded({ memory: true }), 1);
  const broker = await EmbeddedBroker.start({ memory: true });
  try {
    return { inMemory, remote: await relay(store, kafka({ brokers: [broker.bootstrap] }), 0) };
  } finally {
    await broker.close();
  }
}

function relay(store, engine, rowsLeft) {
  return withOutbox(store, { engine }, async ({ pool, bus, outbox }) => {
    await bus.start();
    outbox.start();
    while ((await pool.query('SELECT FROM trunkline_outbox')).rowCount > rowsLeft) await sleep(20);
    const entries = [];
    for await (const { payload } of bus.history(Ledger)) entries.push(payload);
    return entries;
  });
}

export const expected = () => ({ inMemory: ['memory'], remote: ['directory'] });
