// A Nest application with nestjs-cls and TypeORM, which sends each job in a transaction and also runs it.
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClsPluginTransactional, Propagation, TransactionHost } from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { NestFactory } from '@nestjs/core';
import { Bus, json, queue } from '@trunkline/bus';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, postgresOutbox } from '@trunkline/postgres';
import * as graphile from 'graphile-worker';
import { ClsModule } from 'nestjs-cls';
import pg from 'pg';
import { DataSource } from 'typeorm';
import { createEngine } from '../lib/create-bus.mjs';
import { args, median, nowMs, sendToParent, timeOperations } from '../lib/measure.mjs';

const { system, url, port } = args();
const Ship = queue(`ship.${system}`, json());
const CONCURRENCY = 16;
const WRITERS = 8;

let statements = 0;
class CountingClient extends pg.Client {
  query(...parameters) {
    statements += 1;
    return super.query(...parameters);
  }
}

const db = await new DataSource({ type: 'postgres', url, extra: { Client: CountingClient } }).initialize();
await db.query('CREATE TABLE orders (id int PRIMARY KEY)');
const providers = [{ provide: DataSource, useValue: db }];
const plugin = new ClsPluginTransactional({
  imports: [{ module: class DatabaseModule {}, providers, exports: providers }],
  adapter: new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource }),
});
const root = { module: class AppModule {}, imports: [ClsModule.forRoot({ plugins: [plugin] })] };
const host = (await NestFactory.createApplicationContext(root, { logger: false })).get(TransactionHost);

const waiting = new Map();
function handle({ id }) {
  waiting.get(id)(nowMs());
  waiting.delete(id);
}

async function startBus(options) {
  const engine = createEngine({ port });
  const bus = new Bus({ service: system, engine, clock: nodeClock, random: nodeRandom, ...options });
  bus.work(Ship, handle, { concurrency: CONCURRENCY });
  await bus.start();
  return bus;
}

const SYSTEMS = {
  async option() {
    const outbox = postgresOutbox({
      current: () => (host.tx.queryRunner?.isTransactionActive ? host.tx : undefined),
      transaction: (run) => host.withTransaction(Propagation.RequiresNew, run),
    });
    await db.query(outbox.definition);
    const bus = await startBus({ outbox });
    return { send: (job) => bus.enqueue(Ship, job) };
  },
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
    await host.tx.query('INSERT INTO orders VALUES ($1)', [id]);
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
