import 'reflect-metadata';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { expect, it } from '@jest/globals';
import { memory } from 'trunkline/memory';
import { TrunklineModule } from 'trunkline';
import { until } from '@trunkline/testing';
import { Mails } from './from-bullmq.js';
import { Billing } from './from-golevelup.js';
import { AppModule, prices } from './from-nest-kafka.js';

const text = (path: string): string => readFileSync(join(process.cwd(), path), 'utf8');

async function run<T>(type: Type<T>) {
  @Module({ imports: [TrunklineModule.forRoot({ service: 'moved', engine: memory() })], providers: [type] })
  class App {}
  const app = await NestFactory.createApplicationContext(App, { logger: ['error'] });
  return { app, of: app.get(type) };
}

it.each(['nest-kafka', 'bullmq', 'golevelup'])('the page on migration shows %s as it is compiled here', (name) => {
  expect(text('libs/nest/MIGRATING.md')).toContain(text(`test/examples/from-${name}.ts`));
});

it('what was a Kafka microservice is one of ours', () => {
  expect([typeof AppModule, prices.bus.service]).toEqual(['function', 'prices']);
});

it('what was a BullMQ processor works', async () => {
  const { app, of: mails } = await run(Mails);
  await mails.remind('ada@example.com', 1);
  await until('the mail is sent', () => mails.sent.length === 1);
  expect(mails.sent).toEqual(['ada@example.com, attempt 1']);
  await app.close();
});

it('what was a RabbitMQ consumer works', async () => {
  const { app, of: billing } = await run(Billing);
  expect(await billing.place(21)).toBe(42);
  await until('the event came', () => billing.seen.length === 1);
  await app.close();
});
