// An outbox relay that runs until it is killed.
// Usage: outbox-relay.mjs DATABASE_URL BROKER
import pg from 'pg';
import { Bus } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';

const [url, broker] = process.argv.slice(2);
const bus = new Bus({ service: 'relay', engine: kafka({ brokers: [broker] }), clock: nodeClock, random: nodeRandom });
await bus.start();
const outbox = new PostgresOutbox({
  bus,
  transaction: pgTransactions(new pg.Pool({ connectionString: url })),
  batchSize: 40,
  pollMs: 10,
});
outbox.start();
console.log('ready');
