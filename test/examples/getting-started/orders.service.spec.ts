// An example of docs/testing.md.
import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { Bus } from 'trunkline';
import { SendReceipt } from './contracts.js';
import { OrdersService } from './orders.service.js';

it('enqueues a receipt for an order', async () => {
  const calls: unknown[] = [];
  const enqueue = async (...args: unknown[]) => calls.push(args); // or vi.fn(), or jest.fn()
  const module = await Test.createTestingModule({
    providers: [OrdersService, { provide: Bus, useValue: { enqueue } }],
  }).compile();

  await module.get(OrdersService).onOrder({ id: '7', email: 'ada@example.com' });

  expect(calls).toEqual([[SendReceipt, { to: 'ada@example.com' }]]);
});
