// Relays an outbox, and prints the tracked jobs that arrive.
import { Bus, queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { embedded } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import pg from 'pg';

const { url, path, count } = JSON.parse(process.argv[2]);
const claims = claimCheck({ store: folder(path) });
const engine = embedded({ memory: true });
const bus = new Bus({ service: 'archive', engine, clock: nodeClock, random: nodeRandom, claims });
const pool = new pg.Pool({ connectionString: url });
const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
const jobs = [];
const arrived = new Promise((resolve) => {
  bus.work(queue('scans', text(), { tracked: true }), ({ length }, { jobId: id }) => {
    if (jobs.push({ id, length }) === count) resolve();
  });
});
await bus.start();
outbox.start();
await arrived;
await outbox.close();
await Promise.all([bus.close(), pool.end()]);
process.stdout.write(JSON.stringify(jobs));
