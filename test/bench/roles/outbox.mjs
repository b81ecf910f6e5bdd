// A Nest application with nestjs-cls and an ORM, which sends each job in a transaction and also runs it.
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, json, queue } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox } from '@trunkline/postgres';
import * as graphile from 'graphile-worker';
import pg from 'pg';
import { createEngine } from '../lib/create-bus.mjs';
import { args, median, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';
import { ORMS } from '../lib/orms.mjs';

const { system, version = 'current', url, port, orm = 'TypeORM', prismaFolder } = args();
const Ship = queue(`ship.${orm}.${system}.${version}`, json());
const CONCURRENCY = 16;
const WRITERS = 8;

let statements = 0;
class CountingClient extends pg.Client {
  query(...parameters) {
    statements += 1;
    return super.query(...parameters);
  }
}

const { db, host, query, option, adapter } = await ORMS[orm]({ url, prismaFolder, Client: CountingClient });
await query('CREATE TABLE orders (id int PRIMARY KEY)');

const waiting = new Map();
function handle({ id }) {
  waiting.get(id)(nowMs());
  waiting.delete(id);
}

async function startBus(options) {
  const engine = createEngine({ port });
  const bus = new Bus({ service: `${system}-${version}`, engine, clock: nodeClock, random: nodeRandom, ...options });
  bus.work(Ship, handle, { concurrency: CONCURRENCY });
  await bus.start();
  return bus;
}

async function withOption(outbox) {
  for (const statement of outbox.definition.split(';\n')) await query(statement);
  const bus = await startBus({ outbox });
  return { send: (job) => bus.enqueue(Ship, job) };
}

const SYSTEMS = {
  option: () => withOption(option()),
  adapter: () => withOption(adapter()),
  async explicit() {
    const outbox = new PostgresOutbox({ bus: await startBus(), transaction: (run) => db.transaction(run) });
    await db.query(outbox.definition);
    outbox.start();
    return { send: (job) => outbox.publish(host.tx, Ship, job), afterCommit: () => outbox.wake() };
  },
  async graphile() {
    const logger = new graphile.Logger(() => () => {});
    await graphile.run({ connectionString: url, concurrency: CONCURRENCY, logger, taskList: { ship: handle } });
    return { send: (job) => host.tx.query("SELECT graphile_worker.add_job('ship', $1)", [JSON.stringify(job)]) };
  },
};
const { send, afterCommit } = await SYSTEMS[system]();

let lastId = 0;
/** Resolves after the commit. `latency` resolves with the milliseconds from then until the handler starts. */
async function placeOrder() {
  const id = ++lastId;
  const handled = new Promise((resolve) => waiting.set(id, resolve));
  await host.withTransaction(async () => {
    await send({ id });
    await query('INSERT INTO orders VALUES ($1)', [id]);
  });
  const committedMs = nowMs();
  afterCommit?.();
  return { latency: handled.then((handledMs) => handledMs - committedMs) };
}

const LOADS = {
  async latency(durationMs) {
    const times = [];
    for (const endMs = nowMs() + durationMs; nowMs() < endMs;) {
      await sleep(10 + Math.random() * 40); // Commits must not fall into step with the polls.
      times.push(await (await placeOrder()).latency);
    }
    return median(times);
  },
  async throughput(durationMs) {
    const startedMs = nowMs();
    const handled = [];
    await timeOperations(1e6, WRITERS, async () => handled.push((await placeOrder()).latency), durationMs);
    await Promise.all(handled);
    return (handled.length / (nowMs() - startedMs)) * 1e3;
  },
  async idle(durationMs) {
    const [before, startedMs] = [statements, nowMs()];
    await sleep(durationMs);
    return ((statements - before) / (nowMs() - startedMs)) * 1e3;
  },
};
process.on('message', async ({ load, durationMs }) => sendToParent(await LOADS[load](durationMs)));
sendToParent('up');
