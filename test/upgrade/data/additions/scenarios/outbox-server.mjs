// An outbox row with the label of its server. A relay that has another address of the same protocol sends it.
import { readFileSync } from 'node:fs';
import { text, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { withOutbox } from '../outbox.mjs';

const Ledger = topic('ledger', text());

export function write(store) {
  // The bus does not start, so it never connects.
  return withOutbox(store, { engine: kafka({ brokers: ['kafka.invalid:9092'] }) }, async ({ pool, outbox }) => {
    await pool.query(outbox.definition);
    await outbox.publish(pool, Ledger, 'rent');
  });
}

export function read(store) {
  return withOutbox(store, { engine: embedded({ memory: true }) }, async ({ pool, bus, outbox }) => {
    const dump = readFileSync('tables.sql', 'utf8');
    await pool.query(dump);
    const received = new Promise((resolve) => bus.subscribe(Ledger, resolve));
    await bus.start();
    outbox.start();
    return { hasLabel: dump.includes('"to:kafka:'), entry: await received };
  });
}

export const expected = () => ({ hasLabel: true, entry: 'rent' });
