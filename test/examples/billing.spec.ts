import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { describe, expect, it } from '@jest/globals';
import { memory } from 'trunkline/memory';
import { Bus, TrunklineModule } from 'trunkline';
import { until } from '@trunkline/test-support';
import { Billing, LinesOf, OrderPlaced, TotalOf } from './billing.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'billing', engine: memory() })],
  providers: [Billing],
})
class WithoutBroker {}

describe('the example of the Nest page', () => {
  it('handles an event, a job, a call and a stream', async () => {
    const app = await NestFactory.createApplicationContext(WithoutBroker, { logger: ['error'] });
    const [bus, billing] = [app.get(Bus), app.get(Billing)];
    await bus.publish(OrderPlaced, { id: '7', customer: 'ada@example.com' }, { key: '7' });
    await until('all handlers have run', () => billing.log.length === 3);
    expect(billing.log.toSorted()).toEqual([
      'invoice to ada@example.com for ada@example.com',
      'orders.placed 7, attempt 1',
      'refresh 7',
    ]);
    expect(await bus.request(TotalOf, 'abc')).toBe(3);
    const lines: string[] = [];
    for await (const line of bus.requestStream(LinesOf, '7')) lines.push(line);
    expect(lines).toEqual(['7: anvil', '7: bell']);
    await app.close();
  });
});
