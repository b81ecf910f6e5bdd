// What an autoscaler sees in the metrics of a process with `handlers: false`.
import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, type BusEngine, combined, cron, every, json, topic, topicPattern } from '@trunkline/bus';
import { wrapEngine } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { Schedule, Subscribe, TrunklineModule } from '@trunkline/nest';
import { RecordingLogger, describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { Registry } from 'prom-client';

const WAIT_MS = 30_000;
const Orders = topic('orders', json<number>());
const Placed = Orders.eventKind('placed', json<number>());
const Paid = Orders.eventKind('paid', json<number>());
const Stock = topic('stock.eu', json<number>());

@Injectable()
class Handlers {
  ticks = 0;
  @Subscribe([Placed, Paid], { from: 'earliest' }) order() {}
  @Subscribe(Orders, { broadcast: true }) refresh() {}
  @Subscribe(topicPattern(/^stock\.\w+$/, json()), { from: 'earliest' }) stock() {}
  @Schedule('yearly', cron('0 3 1 7 *')) yearly() {}
  @Schedule('often', every(3_000)) often() {
    this.ticks += 1;
  }
}

const open: { close(): Promise<unknown> }[] = [];
afterEach(async () => {
  for (const each of open.splice(0).reverse()) await each.close();
});

async function onBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  open.push(broker);
  return () => kafka({ brokers: [broker.bootstrap] });
}

async function onRedis() {
  const server = await startRedis();
  open.push(server);
  return () => redis({ url: server.url });
}

async function onBoth() {
  const [topics, rest] = [await onBroker(), await onRedis()];
  return () => combined({ topics: topics(), rest: rest() });
}

async function onLogs() {
  const connect = await onBroker();
  return () => {
    const engine = connect();
    return wrapEngine(engine, {
      get capabilities() {
        const { jobs: _jobs, ...others } = engine.capabilities;
        return others;
      },
    });
  };
}

async function startApp(engine: BusEngine, handlers: boolean) {
  const [metrics, logger] = [new Registry(), new RecordingLogger()];
  const root = TrunklineModule.forRoot({
    service: 'shop',
    engine,
    handlers,
    metrics,
    logger,
    channelNames: { prefix: 'qa.' },
  });
  @Module({ imports: [root], providers: [Handlers] })
  class App {}
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
  open.push(app);
  const samples = async () => (await metrics.getSingleMetric('trunkline_group_lag_messages')!.get()).values;
  const lags = async () =>
    Object.fromEntries((await samples()).map(({ labels, value }) => [labels['messaging_destination_name'], value]));
  return { app, logger, samples, lags };
}

describeUnless(whyLeftOut('redis-server'), 'a process with handlers: false', () => {
  it.each([
    ['the broker', onBroker],
    ['Redis', onRedis],
    ['a combined engine', onBoth],
    ['a broker without a job store', onLogs],
  ])('exports waiting events and due schedules on %s', async (_, startServer) => {
    const connect = await startServer();
    const api = await startApp(connect(), false);
    const reports = (orders: number, stock: number, yearly: number, often: number) => {
      const expected = {
        'qa.orders': orders,
        'qa.stock.eu': stock,
        'qa.shop.yearly.schedule': yearly,
        'qa.shop.often.schedule': often,
      };
      const isReported = async () => {
        const lags = await api.lags();
        return Object.entries(expected).every(([name, lag]) => lags[name] === lag);
      };
      return until(`it reports ${JSON.stringify(expected)}`, isReported, WAIT_MS);
    };
    for (const contract of [Placed, Paid, Stock]) await api.app.get(Bus).publish(contract, 1);
    await reports(2, 1, 1, 1);

    const worker = await startApp(connect(), true);
    await until('the schedule has run', () => worker.app.get(Handlers).ticks > 0, WAIT_MS);
    await reports(0, 0, 0, 0);
    const series = async (of: typeof api) => (await of.samples()).map(({ labels }) => JSON.stringify(labels)).sort();
    expect(await series(api)).toEqual(await series(worker));

    await open.pop()!.close();
    await api.app.get(Bus).publish(Paid, 2);
    await reports(1, 0, 0, 1);
    expect(api.logger.messages('warn')).toEqual([]);
  });
});
