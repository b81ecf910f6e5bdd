// An example of docs/testing.md.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Test, type TestingModule } from '@nestjs/testing';
import { TrunklineModule } from 'trunkline';
import { type TestBus, createTestBus } from 'trunkline/testing';
import { SendReceipt } from './contracts.js';
import { OrdersController } from './orders.controller.js';
import { OrdersModule } from './orders.module.js';

let bus: TestBus;
let app: TestingModule;
beforeEach(async () => {
  bus = await createTestBus(); // in memory, with virtual time
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: bus.engine }), OrdersModule];
  app = await bus.override(Test.createTestingModule({ imports })).compile();
  await app.init(); // starts the handlers
});
afterEach(() => app.close());

it('sends a receipt for an order', async () => {
  const receipts = bus.spy.on(SendReceipt);

  await app.get(OrdersController).place({ id: '7', email: 'ada@example.com' });
  await bus.idle(); // all resulting work is done

  expect(receipts.calls).toMatchObject([{ payload: { to: 'ada@example.com' }, outcome: 'done' }]);
});
