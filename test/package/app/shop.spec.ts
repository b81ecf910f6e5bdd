// Runs with the generated project's own test runner and configuration.
import { Test } from '@nestjs/testing';
import { Bus } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { OrderPlaced, PriceOf, SendEmail, Shop, ShopModule } from './shop.js';

it.each([
  ['in memory', () => createTestBus()],
  ['on an embedded broker', () => createTestBus({ engine: embedded({ memory: true }) })],
])(
  'handles orders %s',
  async (_name, create) => {
    const testBus = await create();
    const app = await testBus.override(Test.createTestingModule({ imports: [ShopModule] })).compile();
    await app.init();
    try {
      await app.get(Bus).publish(OrderPlaced, { email: 'ada@example.com' });
      await app.get(Bus).publish(OrderPlaced, { email: 'not an address' });
      await testBus.idle();
      expect(app.get(Shop).sent).toEqual(['ada@example.com']);
      expect(await testBus.deadLetters(SendEmail)).toHaveLength(1);
      expect(await app.get(Bus).request(PriceOf, 'anvil')).toBe(5);
    } finally {
      await app.close();
    }
  },
  60_000,
);
