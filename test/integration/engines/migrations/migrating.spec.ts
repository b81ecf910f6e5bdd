// Runs both halves of the samples for brokers in docs/migrating, with two instances, and compares their outcomes.
import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { BullModule, InjectQueue, Processor, WorkerHost, getQueueToken } from '@nestjs/bullmq';
import { Controller, type DynamicModule, Injectable, Module, type ModuleMetadata } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { NestFactory } from '@nestjs/core';
import {
  type ClientKafka,
  ClientsModule,
  EventPattern,
  Ctx,
  MessagePattern,
  Payload,
  RmqContext,
  Transport,
} from '@nestjs/microservices';
import { itUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { Queue, UnrecoverableError } from 'bullmq';
import { lastValueFrom } from 'rxjs';
import * as trunkline from 'trunkline';
import { EmbeddedBroker } from 'trunkline/embedded';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { TrunklineClient, TrunklineServer } from 'trunkline/transport';
import { startRabbitMq, whyNoProgram } from '../../../examples/other-brokers.js';
import { runSample, samplesOf } from '../../../examples/page-samples.js';

const { Bus, TrunklineModule, json, queue } = trunkline;
const TRANSPORT_NAMES = { Transport, TrunklineClient, TrunklineServer, kafka, redis };
const WAIT_MS = 60_000;
const IDS = Array.from({ length: 20 }, (_, index) => index);
const noRedis = whyLeftOut('redis-server');
const host = '127.0.0.1';

const open: { close(): Promise<unknown> }[] = [];
const opened = <T extends (typeof open)[number]>(resource: T): T => (open.push(resource), resource);
afterEach(async () => {
  for (const each of open.splice(0).toReversed()) await each.close();
});

const halves = (page: string, heading: string) =>
  samplesOf(`docs/migrating/${page}.md`, heading) as [before: string, after: string];
const ascending = (numbers: number[]) => numbers.toSorted((left, right) => left - right);
const moduleOf = (metadata: ModuleMetadata) => Reflect.decorate([Module(metadata) as ClassDecorator], class {});
const QUIET = { logger: false, abortOnError: false } as const;
const boot = async (metadata: ModuleMetadata) =>
  opened(await NestFactory.createApplicationContext(moduleOf(metadata), QUIET));
const twice = async <T>(start: () => Promise<T>): Promise<[T, T]> => [await start(), await start()];
const startBroker = async () => [opened(await EmbeddedBroker.start({ memory: true })).bootstrap];

/** Two instances each send 20 events and requests. `copies` is how many instances are expected to handle an event. */
async function runTransport(sample: string, scope: object, copies: number) {
  const events: number[] = [];
  @Controller()
  class Prices {
    @EventPattern('price.changed')
    changed(@Payload() { id }: { id: number }, @Ctx() context: unknown) {
      events.push(id);
      if (context instanceof RmqContext) context.getChannelRef().ack(context.getMessage());
    }

    @MessagePattern('price.of')
    price({ id }: { id: number }) {
      return id % 2 === 0 ? { cents: id } : id > 10;
    }
  }
  const start = async () => {
    let server = {};
    const imports: DynamicModule[] = [];
    runSample(sample, {
      ...scope,
      ...TRANSPORT_NAMES,
      app: { connectMicroservice: (options: object) => (server = options) },
      ClientsModule: { register: (clients: never) => imports.push(ClientsModule.register(clients)) },
    });
    const app = opened(
      await NestFactory.createMicroservice(moduleOf({ imports, controllers: [Prices] }), { ...server, ...QUIET }),
    );
    await app.listen();
    const client = app.get<ClientKafka>('PRICES');
    client.subscribeToResponseOf?.('price.of');
    return client;
  };
  const replies = [];
  for (const client of await twice(start)) {
    await client.connect();
    for (const id of IDS) await lastValueFrom(client.emit('price.changed', { id }));
    replies.push(await Promise.all(IDS.map((id) => lastValueFrom(client.send('price.of', { id })))));
  }
  await until('all events are handled', () => events.length >= 2 * copies * IDS.length, WAIT_MS);
  return { replies, events: ascending(events) };
}

// The groups of kafkajs take about 15 seconds to form.
it("from Nest's Kafka transport", async () => {
  const [before, after] = halves('nest-transports', 'Kafka');
  const expected = await runTransport(before, { brokers: await startBroker() }, 1);
  expect(await runTransport(after, { brokers: await startBroker() }, 1)).toEqual(expected);
});

itUnless(whyNoProgram('rabbitmq-server'), "from Nest's RabbitMQ transport", async () => {
  const [before, after] = halves('nest-transports', 'RabbitMQ');
  const expected = await runTransport(before, { urls: [opened(await startRabbitMq()).url] }, 1);
  expect(await runTransport(after, { brokers: await startBroker() }, 1)).toEqual(expected);
});

itUnless(noRedis, "from Nest's Redis transport: both instances receive each event", async () => {
  const [before, after] = halves('nest-transports', 'Redis, NATS or TCP');
  const { port } = opened(await startRedis());
  const expected = await runTransport(before, { host, port }, 2);
  expect(await runTransport(after, { host, port }, 2)).toEqual(expected);
});

/** The first mail to user 0 fails. */
class Mailer {
  readonly attempts: Record<string, number> = {};
  send({ to }: { to: string }): void {
    this.attempts[to] = (this.attempts[to] ?? 0) + 1;
    if (to === '0@example.com' && this.attempts[to] === 1) throw new Error('try again');
  }
}
const ADDRESSES = [...IDS.map((id) => `${id}@example.com`), 'invalid'];

/** Both instances remind every user. The delay is an hour, so that the test decides when the jobs become due. */
async function remindAll(sample: string, scope: object, imports: () => DynamicModule[]) {
  const mailer = new Mailer();
  const [first] = await twice(async () => {
    const modules = imports();
    const registerQueue = (options: never) => modules.push(BullModule.registerQueue(options));
    const { Reminders, Mails, SendMail } = runSample(sample, {
      ...scope,
      Injectable,
      Mailer,
      BullModule: { registerQueue },
    });
    const app = await boot({ imports: modules, providers: [Reminders, Mails, { provide: Mailer, useValue: mailer }] });
    for (const to of ADDRESSES) await app.get(Reminders).remind(to, 3_600_000);
    return { app, SendMail };
  });
  return { ...first, attempts: mailer.attempts };
}

itUnless(noRedis, 'from BullMQ: each user gets one mail', async () => {
  const [before, after] = halves('bullmq', 'A queue and its processor');
  const { port, url } = opened(await startRedis());
  const bullNames = { InjectQueue, Processor, WorkerHost, Queue, UnrecoverableError };
  const bull = await remindAll(before, bullNames, () => [BullModule.forRoot({ connection: { host, port } })]);
  const mail = bull.app.get<Queue>(getQueueToken('mail'));
  const delayed = await mail.getDelayedCount();
  await mail.promoteJobs();
  await until(
    'BullMQ has finished',
    async () => (await mail.getJobCountByTypes('waiting', 'active', 'delayed')) === 0,
    WAIT_MS,
  );
  const expected = { delayed, attempts: bull.attempts, failed: await mail.getFailedCount() };
  expect(expected).toMatchObject({ delayed: 21, attempts: { '0@example.com': 2, '1@example.com': 1 }, failed: 1 });

  const brokers = await startBroker();
  for (const engine of [() => redis({ url }), () => kafka({ brokers })]) {
    const { app, SendMail, attempts } = await remindAll(after, trunkline, () => [
      TrunklineModule.forRoot({ service: 'mail', engine: engine() }),
    ]);
    const bus = app.get(Bus);
    const counts = await bus.jobs(SendMail).counts();
    const jobs = ADDRESSES.map((to) => bus.job(SendMail, `reminder-${to}`));
    for (const job of jobs) await job.runNow();
    await Promise.allSettled(jobs.map((job) => job.result({ timeoutMs: WAIT_MS })));
    expect({ delayed: counts.delayed, attempts, failed: (await bus.jobs(SendMail).counts()).failed }).toEqual(expected);
  }
});

async function placeOrders(sample: string, scope: object, module: () => DynamicModule) {
  const instances = await twice(async () => {
    const { Billing } = runSample(sample, { ...scope, Injectable });
    return (await boot({ imports: [module()], providers: [Billing] })).get(Billing);
  });
  const totals = [];
  for (const id of [-1, ...IDS]) totals.push(await instances[id & 1]!.place(id));
  const seen = () => instances.flatMap((billing) => billing.seen);
  await until('all orders are handled', () => seen().length >= IDS.length, WAIT_MS);
  return { totals, seen: ascending(seen()) };
}

const ORDERS = { totals: [-1, ...IDS].map((id) => id * 2), seen: IDS };

itUnless(whyNoProgram('rabbitmq-server'), "from golevelup's RabbitMQ module: before", async () => {
  const rabbit = await import('@golevelup/nestjs-rabbitmq'); // It is CommonJS, and can require Nest only once that is loaded.
  const { url: uri } = opened(await startRabbitMq());
  const module = () => {
    // The module keeps the state of one application in static fields.
    Object.assign(rabbit.RabbitMQModule, {
      bootstrapped: false,
      connectionManager: new rabbit.AmqpConnectionManager(),
    });
    return rabbit.RabbitMQModule.forRoot({
      uri,
      exchanges: [{ name: 'orders', type: 'topic' }],
      connectionInitOptions: { timeout: WAIT_MS },
    });
  };
  expect(await placeOrders(halves('golevelup', 'Events and calls')[0], rabbit, module)).toEqual(ORDERS);
});

it("from golevelup's RabbitMQ module: after", async () => {
  const brokers = await startBroker();
  const module = () => TrunklineModule.forRoot({ service: 'billing', engine: kafka({ brokers }) });
  expect(await placeOrders(halves('golevelup', 'Events and calls')[1], trunkline, module)).toEqual(ORDERS);
});

it('the forRootAsync sample of docs/nest.md takes its numbers from the environment', async () => {
  const [sample] = samplesOf('docs/nest.md', 'Configure handlers at run time');
  const { configured } = runSample(`export const configured = ${sample}`, { TrunklineModule, ConfigService, kafka });
  const Invoices = queue('invoices.send', json<number>());
  const started = { count: 0, released: Promise.withResolvers<void>() };
  class Billing {
    @trunkline.Work(Invoices, { concurrency: 1 })
    async send() {
      started.count += 1;
      await started.released.promise;
    }

    @trunkline.Subscribe(trunkline.topic('orders.placed', json<number>()))
    onOrder() {}
  }
  const variables = { BROKERS: (await startBroker()).join(), INVOICE_CONCURRENCY: '3', ORDERS_PER_SECOND: '50' };
  const config = await ConfigModule.forRoot({ isGlobal: true, ignoreEnvFile: true, load: [() => variables] });
  const app = await boot({ imports: [config, configured], providers: [Billing] });
  for (const id of IDS) await app.get(Bus).enqueue(Invoices, id);
  await until('three jobs run', () => started.count >= 3, WAIT_MS);
  expect(started.count).toBe(3);
  started.released.resolve();
});
