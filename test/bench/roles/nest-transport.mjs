// One of Nest's built-in transports or Trunkline's, with its default settings: an echo handler, or a client that calls
// it. Without a `count`, the client runs the loads that its parent requests.
import 'reflect-metadata';
import { Controller, Logger, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, MessagePattern, Payload, Transport } from '@nestjs/microservices';
import { firstValueFrom, retry, timeout } from 'rxjs';
import { args, timeOnRequest, timeOperations, sendToParent } from '../lib/measure.mjs';

const { transport, role, port, count, warm, inFlight, bytes = 80 } = args();
const host = '127.0.0.1';
const builtIn = {
  tcp: { transport: Transport.TCP, options: { host, port } },
  redis: { transport: Transport.REDIS, options: { host, port } },
  nats: { transport: Transport.NATS, options: { servers: [`nats://${host}:${port}`] } },
  kafka: { transport: Transport.KAFKA, options: { client: { brokers: [`${host}:${port}`] } } },
};

/** The baselines do not load Trunkline. */
async function trunklineOptions() {
  const { TrunklineClient, TrunklineServer } = await import('@trunkline/nest/transport');
  const { createEngine } = await import('../lib/create-bus.mjs');
  const own = { service: role, engine: createEngine({ port }), replaces: Transport.REDIS };
  return role === 'server' ? { strategy: new TrunklineServer(own) } : { customClass: TrunklineClient, options: own };
}

const options = transport === 'trunkline' ? await trunklineOptions() : builtIn[transport];
Logger.overrideLogger(false);

if (role === 'server') {
  class Echo {
    echo(value) {
      return value;
    }
  }
  Controller()(Echo);
  MessagePattern('echo')(Echo.prototype, 'echo', Object.getOwnPropertyDescriptor(Echo.prototype, 'echo'));
  Payload()(Echo.prototype, 'echo', 0);
  class App {}
  Module({ controllers: [Echo] })(App);
  const app = await NestFactory.createMicroservice(App, { ...options, logger: false });
  await app.listen();
  sendToParent('up');
} else {
  const client = ClientProxyFactory.create(options);
  if (transport === 'kafka') client.subscribeToResponseOf('echo');
  await client.connect();
  const payload = { id: 1, p: 'x'.repeat(bytes) };
  // A Kafka consumer misses what is sent before it has found the end of its partition, and a NATS server knows
  // of no responder until its routes are up.
  await firstValueFrom(client.send('echo', payload).pipe(timeout(1_000), retry({ count: 60, delay: 200 })));
  const operation = () => firstValueFrom(client.send('echo', payload));
  if (count === undefined) timeOnRequest(operation);
  else {
    await timeOperations(warm, inFlight, operation);
    sendToParent(await timeOperations(count, inFlight, operation));
  }
}
