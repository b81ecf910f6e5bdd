// Opens a copy of a fixture, runs the unfinished work, and prints what it found. The specs check the result.
import { readFileSync } from 'node:fs';
import { HEADER, headerText } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';
import { waitFor } from '../wait.mjs';
import {
  Archive,
  Jobs,
  Orders,
  Prices,
  connectPostgres,
  createBus,
  recurrenceOf,
  retryPolicy,
  setClock,
} from './application.mjs';

// `expected` holds the counts to wait for. `tickTimes` is absent when the schedule is not to be registered.
const { nowMs, tickTimes, expected, ...target } = JSON.parse(process.argv[2]);
if (nowMs !== undefined) setClock(nowMs);
const { bus, engine } = createBus(target);
const found = { jobs: [], orders: [], ticks: [] };

await bus.start();
await (target.store === 'postgres' ? readPostgres() : readEngine());
await bus.drain(10_000);
console.log(JSON.stringify(found));

function recordJob(payload, message) {
  found.jobs.push({ ...payload, key: message.key, attempt: message.attempt, tenant: message.header('tenant') });
}

/** Records a timeout instead of throwing it, so that the spec shows what is missing. */
function waitForExpected(extraCondition) {
  const hasAll = () => Object.entries(expected).every(([name, count]) => found[name].length >= count);
  return waitFor('the stored work', async () => hasAll() && (await extraCondition()), 45_000).catch((error) => {
    found.error = error.message;
  });
}

async function readEngine() {
  if (target.store === 'cluster') await engine.cluster.waitUntilHealthy();
  if (target.store === 'redis') found.overview = await engine.overview();
  const table = bus.table(Prices);
  await table.ready();
  found.prices = Object.fromEntries(table);
  found.archive = await Array.fromAsync(bus.history(Archive), ({ payload: { id, text }, message }) => {
    return [message.offset, id, text === String(id % 10).repeat(4_000)];
  });

  const work = (job, message) => {
    recordJob(job, message);
    if (job.id === 'retrying') throw new Error('the supplier is still unavailable');
  };
  const worker = bus.work(Jobs, work, { retry: retryPolicy(3_600_000) });
  const handlers = [worker, bus.subscribe(Orders, ({ id }, { key }) => void found.orders.push({ id, key }))];
  if (tickTimes !== undefined) {
    handlers.push(bus.schedule('report', recurrenceOf(tickTimes), ({ atMs }) => void found.ticks.push(atMs)));
  }
  await Promise.all(handlers.map((handler) => handler.ready()));
  // The stored failure counts, so a second one exhausts the retry policy.
  await waitForExpected(() => !found.jobs.some(({ id }) => id === 'retrying') || worker.health().deadLettered > 0);

  // `list` hides the content of a redriven dead letter, so that is read from its record.
  const records = await Array.fromAsync(readHistory({ engine, clock: nodeClock }, 'jobs.workers.dead'));
  found.deadLetters = await Array.fromAsync(bus.deadLetters('jobs.workers').list(), (letter) => {
    const { origin, attempts, redrives, isRedriven, error } = letter;
    const { value, headers } = isRedriven ? records.find(({ offset }) => offset === letter.offset) : letter;
    const { id } = JSON.parse(Buffer.from(value).toString());
    const text = isRedriven ? headerText(headers, HEADER.errorText) : error.text;
    return { id, channel: origin.channel, attempts, redrives, isRedriven, error: text };
  });
  found.status = bus.health().status;
}

async function readPostgres() {
  const { pool, outbox, inbox } = connectPostgres(bus, target.url);
  await pool.query(readFileSync('tables.sql', 'utf8'));
  found.duplicates = [];
  const worker = bus.work(Jobs, async (job, message) => {
    if (job.id === 'delayed') found.delayedRanAtMs = Date.now();
    if (!(await inbox.once('stock', message, async () => recordJob(job, message)))) found.duplicates.push(job.id);
  });
  await worker.ready();
  // A new row must queue behind the stored ones.
  await outbox.publish(pool, Jobs, { id: 'new' }, { key: 'a' });
  outbox.start();
  await waitForExpected(async () => (await pool.query('SELECT FROM trunkline_outbox')).rowCount === 0);
  const prices = await Array.fromAsync(bus.history(Prices), ({ payload, message }) => [message.key, payload]);
  found.prices = Object.fromEntries(prices);
  await outbox.close();
  await worker.close(5_000);
  await pool.end();
}
