// Inbox entries of CloudEvents from other producers, whose ids are unique only within their source.
import { readFileSync } from 'node:fs';
import { PostgresInbox, pgTransactions } from '@trunkline/postgres';
import pg from 'pg';
import { CENTURY_MS } from '../../application.mjs';

export async function write(store) {
  const { pool, inbox } = connect(store);
  await pool.query(inbox.definition);
  for (const source of ['/north', '/south']) await handle(inbox, source, '1');
}

export async function read(store) {
  const { pool, inbox } = connect(store);
  await pool.query(readFileSync('tables.sql', 'utf8'));
  await pool.query(inbox.definition);
  return {
    handled: [await handle(inbox, '/north', '1'), await handle(inbox, '/south', '1')],
    newSource: await handle(inbox, '/west', '1'),
    newId: await handle(inbox, '/north', '2'),
  };
}

export const expected = () => ({ handled: ['skipped', 'skipped'], newSource: 'ran', newId: 'ran' });

export function connect({ url }) {
  const pool = new pg.Pool({ connectionString: url });
  return { pool, inbox: new PostgresInbox({ transaction: pgTransactions(pool), retentionMs: CENTURY_MS }) };
}

async function handle(inbox, source, id) {
  const message = { id, header: (name) => (name === 'ce_source' ? source : undefined) };
  return (await inbox.once('stock', message, async () => {})) ? 'ran' : 'skipped';
}
