// The inbox entries of an event without an id, which is known by its position and timestamp.
import { readFileSync } from 'node:fs';
import { connect } from './inbox.mjs';

export async function write(store) {
  const { pool, inbox } = connect(store);
  await pool.query(inbox.definition);
  await handle(inbox, 1_000);
}

export async function read(store) {
  const { pool, inbox } = connect(store);
  await pool.query(readFileSync('tables.sql', 'utf8'));
  await pool.query(inbox.definition);
  return { sameEvent: await handle(inbox, 1_000), recreatedTopic: await handle(inbox, 2_000) };
}

export const expected = () => ({ sameEvent: 'skipped', recreatedTopic: 'ran' });

async function handle(inbox, timestampMs) {
  const message = { id: 'rows/0/7', channel: 'rows', partition: 0, offset: 7, timestampMs, header: () => undefined };
  return (await inbox.once('stock', message, async () => {})) ? 'ran' : 'skipped';
}
