// For `shutdown-outage.spec.ts`: a Nest application that closes at SIGTERM, and exits when no socket or timer is left.
import 'reflect-metadata';
import { once } from 'node:events';
import { setTimeout as work } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientsModule, EventPattern } from '@nestjs/microservices';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Bus, TrunklineModule, call, json, queue, topic, topicPattern } from 'trunkline';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { TrunklineClient, TrunklineServer } from 'trunkline/transport';

const { address, service, transport, pending, workMs = 0 } = JSON.parse(process.argv[2]);
const options = () => ({ service, engine: 'url' in address ? redis(address) : kafka(address) });
const logger = { log() {}, warn: (text) => console.log(`warn ${text}`), error: (text) => console.log(`error ${text}`) };
const terminated = once(process, 'SIGTERM');

/** The message `pending` runs until the shutdown has started. */
const handler = (pattern, send) => async (value) => {
  console.log(`run ${pattern} ${value}`);
  if (value !== pending) return;
  await terminated;
  await work(workMs);
  if (value === 'send') await send('result');
};

async function startModule() {
  class App {}
  Module({ imports: [TrunklineModule.forRoot(options())] })(App);
  const app = await NestFactory.create(App, new FastifyAdapter(), { logger });
  const bus = app.get(Bus);
  const [Jobs, Events] = [queue(`${service}.jobs`, json()), topic(`${service}.events`, json(), { partitions: 1 })];
  const Echo = call(`${service}.echo`, { request: json(), reply: json() });
  const [enqueue, publish] = [(value) => bus.enqueue(Jobs, value, { key: 'a' }), (value) => bus.publish(Events, value)];
  bus.work(Jobs, handler('job', enqueue));
  bus.subscribe(Events, handler('event', publish));
  bus.respond(Echo, (value) => value);
  bus.table(topic(`${service}.table`, json(), { compact: true, tombstones: true }));
  await app.listen(0, '127.0.0.1');
  await bus.request(Echo, 1, { timeoutMs: 60_000 });
  return { app, send: (value) => Promise.all([enqueue(value), publish(value)]) };
}

async function startTransport() {
  const send = (value) => app.get('client').emit(`${service}.events`, value, { key: 'a' }).toPromise();
  class Handlers {
    event(value) {
      return handler('event', send)(value);
    }
  }
  const { prototype } = Handlers;
  EventPattern(`${service}.events`)(prototype, 'event', Object.getOwnPropertyDescriptor(prototype, 'event'));
  Controller()(Handlers);
  class App {}
  const client = { name: 'client', customClass: TrunklineClient, options: { ...options(), ...transport } };
  Module({ imports: [ClientsModule.register([client])], controllers: [Handlers] })(App);
  const strategy = new TrunklineServer({ ...options(), ...transport });
  const app = await NestFactory.createMicroservice(App, { strategy, logger });
  await app.listen();
  await app.get('client').connect();
  return { app, send };
}

/** What else an HTTP request can wait for. */
function otherOperations(bus, Jobs) {
  const Events = topic(`${service}.events`, json());
  const [letters, group] = [bus.deadLetters(`${Jobs.name}.workers`), bus.group(Events)];
  let count = 0;
  const unused = () => `${service}.unused-${++count}`;
  return [
    () => Array.fromAsync(letters.list()),
    () => letters.redrive(),
    () => Array.fromAsync(bus.history(Events)),
    () => group.pause(),
    () => group.isPaused(),
    () => group.getLimits(),
    () => group.setLimits({ concurrency: 1 }),
    () => group.moveTo(new Date()),
    () => group.drain(),
    () => bus.group(Jobs).drain(),
    () => bus.supports(queue(unused(), json()), 'jobStore'),
    async () => await bus.prepared.send([await bus.prepared.create(topic(unused(), json()), 1)]),
    () => bus.subscribe(topic(unused(), json()), () => {}).ready(),
    () => bus.subscribe(topicPattern(new RegExp(unused()), json()), () => {}).ready(),
    () => bus.table(topic(unused(), json(), { compact: true, tombstones: true })).ready(),
    () => bus.backlog(Jobs),
    () => bus.enqueue(Jobs, 1),
    () => bus.enqueue(queue(unused(), json()), 1, { delayMs: 1000 }),
    () => Array.fromAsync(bus.job(Jobs, 'a').watch()),
  ];
}

/** Its HTTP requests begin to wait for the bus, or for a client, during the shutdown. Nest closes both after them. */
async function startHttp() {
  class App {}
  class ClientWithHook extends TrunklineClient {
    beforeApplicationShutdown() {
      console.log('hook');
    }
  }
  const customClass = transport?.replaces === undefined ? ClientWithHook : TrunklineClient;
  const client = { name: 'client', customClass, options: { ...options(), ...transport } };
  const nonProvider = new TrunklineClient(options());
  Module({ imports: [transport ? ClientsModule.register([client]) : TrunklineModule.forRoot(options())] })(App);
  const app = await NestFactory.create(App, new FastifyAdapter(), { logger });
  const sender = app.get(transport ? 'client' : Bus);
  const Echo = call(`${service}.echo`, { request: json(), reply: json() });
  const Jobs = queue(`${service}.jobs`, json(), { tracked: true });
  const emit = (proxy) => proxy.emit(`${service}.events`, 1).toPromise();
  const job = () => sender.job(Jobs, 'a');
  const waits = transport
    ? [() => emit(sender), () => sender.send(Echo.name, 1).toPromise()]
    : [
        () => sender.request(Echo, 1),
        () => job().result(),
        () => job().status(),
        () => sender.jobs(Jobs).sets(),
        ...otherOperations(sender, Jobs),
        () => emit(nonProvider),
      ];
  const arrived = Promise.withResolvers();
  app.getHttpAdapter().get('/', async (_, reply) => {
    arrived.resolve();
    await terminated;
    await work(workMs);
    await Promise.allSettled(waits.map((wait) => wait().catch(() => work(100).then(wait))));
    for (let count = 0; count < 12; count++) await waits[0]().catch(() => {});
    return reply.header('connection', 'close').send('done');
  });
  if (!transport) sender.respond(Echo, (value) => value);
  await app.listen(0, '127.0.0.1');
  if (!transport) await Promise.all([sender.enqueue(Jobs, 1, { id: 'a' }), emit(nonProvider)]);
  await waits[0]();
  void fetch(await app.getUrl()).then(async (response) => console.log(`response ${await response.text()}`));
  await arrived.promise;
  return { app, nonProvider };
}

const start = pending === 'http' ? startHttp : transport ? startTransport : startModule;
const { app, send, nonProvider } = await start();
if (pending !== undefined) await send?.(pending);
process.on('SIGUSR2', () => void send('last'));
console.log('ready');
await terminated;
await app.close();
await nonProvider?.close();
