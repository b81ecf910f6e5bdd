// One instance of the webhooks example with default settings, whose contract ends at version 1 or 2. It prints each change
// of its health, and replays the customer acme on SIGUSR2.
import 'reflect-metadata';
import { registerHooks } from 'node:module';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule } from 'trunkline';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';

const { address, version, endpoints } = JSON.parse(process.argv[2]);
const earlierContract = import.meta.resolve('./usage-v1.mjs');
if (version === 1)
  registerHooks({ resolve: (name, context, next) => next(name === './usage.js' ? earlierContract : name, context) });
const { Endpoints, Webhooks } = await import('../../../apps/examples/dist/webhooks/webhooks.js');

const engine = address.startsWith('redis:') ? redis({ url: address }) : kafka({ brokers: [address] });
const app = await NestFactory.createApplicationContext({
  module: class AppModule {},
  imports: [TrunklineModule.forRoot({ service: 'hooks', engine })],
  providers: [Webhooks, { provide: Endpoints, useValue: { byCustomer: new Map(Object.entries(endpoints)) } }],
});
process.on('SIGTERM', () => void app.close().then(() => process.exit(0)));
process.on('SIGUSR2', () => void app.get(Webhooks).replay('acme', 'ticket-1'));

let printed;
setInterval(() => {
  const { status, lanes } = app.get(Bus).health();
  const line = `health: ${status} ${lanes.flatMap(({ reason }) => reason ?? []).join('; ')}`;
  if (line !== printed) console.log((printed = line));
}, 100);
console.log('ready');
