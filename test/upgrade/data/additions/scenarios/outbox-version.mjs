// An outbox row whose payload has version 2.
import { readFileSync } from 'node:fs';
import { topic } from '@trunkline/bus';
import { withOutbox } from '../outbox.mjs';
import { second, third } from './payload-versions.mjs';

export function write(store) {
  return withOutbox(store, {}, async ({ pool, outbox }) => {
    await pool.query(outbox.definition);
    await outbox.publish(pool, topic('usage', second()), { units: 2 });
  });
}

export function read(store) {
  return withOutbox(store, {}, async ({ pool, bus, outbox }) => {
    await pool.query(readFileSync('tables.sql', 'utf8'));
    const relayed = new Promise((resolve) => bus.subscribe(topic('usage', third()), resolve));
    await bus.start();
    outbox.start();
    return await relayed;
  });
}

export const expected = () => '2 units';
