import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Test, type TestingModule } from '@nestjs/testing';
import { Bus } from 'trunkline';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { AppModule, OrderPlaced, SendInvoice } from './billing.js';

const ada = 'ada@example.com';
let bus: TestBus;
let app: TestingModule;
beforeAll(async () => {
  bus = await createTestBus(); // in memory, with virtual time
  app = await bus.override(Test.createTestingModule({ imports: [AppModule] })).compile();
  await app.init();
});
afterAll(() => app.close());

it('sends an invoice for an order', async () => {
  const invoices = bus.spy.on(SendInvoice);
  await app.get(Bus).publish(OrderPlaced, { id: '7', customer: ada });
  await bus.idle(); // all resulting work is done
  expect(bus.sent(SendInvoice)).toMatchObject([{ payload: { to: ada }, options: { key: ada } }]);
  expect(invoices.calls).toMatchObject([{ payload: { to: ada }, outcome: 'done', attempt: 1 }]);
  expect(await bus.deadLetters(SendInvoice)).toEqual([]);
});

it('runs a job that is delayed by a day, without waiting', async () => {
  const invoices = bus.spy.on(SendInvoice);
  await app.get(Bus).enqueue(SendInvoice, { to: ada }, { key: ada, delayMs: 86_400_000 });
  await bus.time.advance(86_000_000);
  expect(invoices.calls).toEqual([]);
  await bus.time.advance(500_000);
  expect((await invoices.next()).payload).toEqual({ to: ada });
});
