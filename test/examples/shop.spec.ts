import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { describe, expect, it } from '@jest/globals';
import { Bus } from 'trunkline';
import { until } from '@trunkline/test-support';
import { OrderPlaced, PriceOf, Shop, ShopModule } from './shop.js';

describe('the README example', () => {
  it('turns an event into a job and replies to a request, on an embedded broker', async () => {
    const app = await NestFactory.createApplicationContext(ShopModule, { logger: ['error'] });
    const bus = app.get(Bus);
    await bus.publish(OrderPlaced, { id: '1', email: 'ada@example.com' }, { key: '1' });
    const price = await bus.request(PriceOf, 'anvil');
    await until('the job is done', () => app.get(Shop).sent.length === 1);
    expect([price, app.get(Shop).sent]).toEqual([5, ['ada@example.com']]);
    await app.close();
  });
});
