// An outbox row with a kind, for an external topic. A relay without the contract waits until the owner creates it.
import { readFileSync } from 'node:fs';
import { text, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { waitFor } from '../../../wait.mjs';
import { withOutbox } from '../outbox.mjs';

const booked = () => topic('ledger', text(), { external: true }).eventKind('booked', text());

export function write(store) {
  return withOutbox(store, {}, async ({ pool, outbox }) => {
    await pool.query(outbox.definition);
    await outbox.publish(pool, booked(), 'rent');
  });
}

export function read(store) {
  const engine = embedded({ memory: true });
  return withOutbox(store, { engine }, async ({ pool, bus, outbox }) => {
    await pool.query(readFileSync('tables.sql', 'utf8'));
    await bus.start();
    outbox.start();
    await waitFor('the relay to miss the topic', () => outbox.lastError?.includes('external: true'));
    await engine.ensure([{ channel: 'ledger' }]);
    return await new Promise((resolve) => bus.subscribe(booked(), (entry, { kind }) => resolve({ entry, kind })));
  });
}

export const expected = () => ({ entry: 'rent', kind: 'booked' });
