// Without arguments, this starts a broker and the gateway, and runs itself once more for each service.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { TrunklineModule } from 'trunkline';
import { EmbeddedBroker } from 'trunkline/embedded';
import { kafka } from 'trunkline/kafka';
import { GatewayModule, OrdersController } from './gateway.js';
import { Orders } from './orders.js';
import { Receipts, Users } from './users.js';

const SERVICES = { users: [Users, Receipts], orders: [Orders] };
const [service = 'gateway', broker = (await EmbeddedBroker.start({ memory: true })).bootstrap] = process.argv.slice(2);
const imports = [TrunklineModule.forRoot({ service, engine: kafka({ brokers: [broker] }), globalEnhancers: false })];

if (service === 'users' || service === 'orders') {
  process.on('disconnect', () => process.exit()); // The broker has exited with the parent.
  const root = { module: class ServiceModule {}, imports, providers: SERVICES[service] };
  await NestFactory.createApplicationContext(root, { logger: ['warn'] });
  console.log(`${service}: process ${process.pid}`);
  process.send?.('ready');
} else {
  const children = Object.keys(SERVICES).map((name) => fork(fileURLToPath(import.meta.url), [name, broker]));
  await Promise.all(children.map((child) => once(child, 'message')));
  const root = { module: GatewayModule, imports, controllers: [OrdersController] };
  const app = await NestFactory.create(root, new FastifyAdapter(), { logger: ['warn'] });
  await app.listen(process.env['PORT'] ?? 3000, '127.0.0.1');
  console.log(`ready: try ${await app.getUrl()}/users/ada`);
}
