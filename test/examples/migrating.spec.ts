import 'reflect-metadata';
import { Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { expect, it } from '@jest/globals';
import { memory } from 'trunkline/memory';
import { TrunklineModule } from 'trunkline';
import { until } from '@trunkline/testing';
import { Mails } from './from-bullmq.js';
import { Billing } from './from-golevelup.js';
import { AppModule, prices } from './from-nest-kafka.js';

async function run<T>(type: Type<T>) {
  @Module({ imports: [TrunklineModule.forRoot({ service: 'moved', engine: memory() })], providers: [type] })
  class App {}
  const app = await NestFactory.createApplicationContext(App, { logger: ['error'] });
  return { app, of: app.get(type) };
}

it('the migrated Kafka microservice can be created', () => {
  expect([typeof AppModule, prices.bus.service]).toEqual(['function', 'prices']);
});

it('the migrated BullMQ processor runs a delayed job', async () => {
  const { app, of: mails } = await run(Mails);
  await mails.remind('ada@example.com', 1);
  await until('the mail is sent', () => mails.sent.length === 1);
  expect(mails.sent).toEqual(['ada@example.com, attempt 1']);
  await app.close();
});

it('the migrated RabbitMQ consumer handles an event and a request', async () => {
  const { app, of: billing } = await run(Billing);
  expect(await billing.place(21)).toBe(42);
  await until('the event arrived', () => billing.seen.length === 1);
  await app.close();
});
