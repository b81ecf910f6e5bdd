// An outbox row with the copy of a large payload that its claim store no longer has.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Bus, queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { memory } from '@trunkline/engine-memory';
import { VirtualClock, nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import pg from 'pg';

const Scans = queue('scans', text(), { tracked: true });
const PAYLOAD = 'a page that exceeds the threshold';

export function write(store) {
  // The virtual clock is in 2023, so the ticket has expired.
  return withOutbox(store, new VirtualClock(), async ({ pool, outbox }) => {
    await pool.query(outbox.definition);
    await outbox.publish(pool, Scans, PAYLOAD, { id: 'scan-1' });
  });
}

export function read(store) {
  return withOutbox(store, nodeClock, async ({ pool, bus, outbox }) => {
    await pool.query(readFileSync('tables.sql', 'utf8'));
    const job = new Promise((resolve) => bus.work(Scans, (payload, { jobId }) => resolve({ jobId, payload })));
    await bus.start();
    outbox.start();
    return await job;
  });
}

export const expected = () => ({ jobId: 'scan-1', payload: PAYLOAD });

async function withOutbox({ url }, clock, use) {
  const directory = mkdtempSync(join(tmpdir(), 'trunkline-payloads-'));
  const claims = claimCheck({ store: folder(directory), thresholdBytes: 8, clock });
  const bus = new Bus({ service: 'archive', engine: memory(), clock: nodeClock, random: nodeRandom, claims });
  const pool = new pg.Pool({ connectionString: url });
  const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
  try {
    return await use({ pool, bus, outbox });
  } finally {
    await outbox.close();
    await Promise.all([bus.close(), pool.end()]);
    rmSync(directory, { recursive: true });
  }
}
