import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule, json, topic } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Usage } from './usage.js';
import { Endpoints, Webhooks } from './webhooks.js';

// A mock of the customers' servers. That of acme is overloaded at first.
const received: string[] = [];
let isOverloaded = true;
const server = createServer((request, response) => {
  if (request.url === '/acme' && isOverloaded) {
    isOverloaded = false;
    return void response.writeHead(429, { 'retry-after': '2' }).end();
  }
  void text(request).then((body) => {
    received.push(`${request.url} got ${body}`);
    response.end();
  });
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

@Module({
  imports: [TrunklineModule.forRoot({ service: 'hooks', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [Endpoints, Webhooks],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const bus = app.get(Bus);
for (const id of ['acme', 'globex']) app.get(Endpoints).byCustomer.set(id, [{ id, url: `${origin}/${id}` }]);

// The first event comes from a sender that still has version 1.
await bus.publish(topic('usage', json()), { calls: 1 }, { key: 'acme' });
await bus.publish(Usage, { units: 2 }, { key: 'acme' });
await bus.publish(Usage, { units: 3 }, { key: 'globex' });
while (received.length < 3) await sleep(50);

received.push('replaying acme');
await app.get(Webhooks).replay('acme', 'ticket-1');
while (received.length < 6) await sleep(50);

await app.close();
server.close();
console.log(received.join('\n'));
