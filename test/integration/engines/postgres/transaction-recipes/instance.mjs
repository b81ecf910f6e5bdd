// One instance of a shop, from the build. Each order causes an event, whose subscriber enqueues a job.
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { NestFactory } from '@nestjs/core';
import { Bus, Subscribe, Work, json, queue, topic } from 'trunkline';
import { kafka } from 'trunkline/kafka';
import { PostgresInbox } from 'trunkline/postgres';
import { redis } from 'trunkline/redis';

const { recipe, usesFunctions, url, address, name } = JSON.parse(process.argv[2]);
const OrderPlaced = topic('orders.placed', json());
const SendMail = queue('mail.send', json());
const ROLLBACK = new Error('rolled back');
process.on('disconnect', () => process.exit(1));

const engine = address.startsWith('redis:') ? redis({ url: address }) : kafka({ brokers: [address] });
const { open } = await import(pathToFileURL(recipe).href);
const { imports, Transactional, write } = await open(url, engine, usesFunctions);

class Shop {
  constructor(bus, inbox) {
    Object.assign(this, { bus, inbox });
  }

  async place(key, number) {
    await this.bus.publish(OrderPlaced, `${key} ${number}`, { key });
    await sleep(20); // so that kills hit open transactions
    await write(`order ${key} ${number}`);
    if (number % 4 === 0) throw ROLLBACK;
  }

  async take(order, message) {
    const isNew = await this.inbox.once('stock', message, async () => {
      await this.bus.enqueue(SendMail, order, { key: message.key });
      await write(`stock ${order}`);
    });
    if (!isNew) await write(`repeat ${order}`);
  }

  async mail(order, message) {
    if (!(await this.inbox.once('mail', message, () => write(`mail ${order}`)))) await write(`repeat ${order}`);
  }
}
const decorators = { place: Transactional(), take: Subscribe(OrderPlaced), mail: Work(SendMail) };
for (const [method, decorator] of Object.entries(decorators)) {
  const descriptor = Object.getOwnPropertyDescriptor(Shop.prototype, method);
  Object.defineProperty(Shop.prototype, method, Reflect.decorate([decorator], Shop.prototype, method, descriptor));
}
Reflect.defineMetadata('design:paramtypes', [Bus, PostgresInbox], Shop);

const root = { module: class AppModule {}, imports, providers: [Shop] };
const shop = (await NestFactory.createApplicationContext(root, { logger: ['error'] })).get(Shop);

const stop = new AbortController();
process.once('message', () => stop.abort());
async function placeOrders(key) {
  for (let number = 1; !stop.signal.aborted; number++) {
    await shop.place(key, number).catch((reason) => reason === ROLLBACK || Promise.reject(reason));
    await sleep(100);
  }
}
await Promise.all(['a', 'b', 'c'].map((writer) => placeOrders(`${name}-${writer}`)));
await write(`stopped ${name}`);
