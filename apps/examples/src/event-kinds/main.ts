import { EventEmitter, once } from 'node:events';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, type Interceptor, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Stock, placeAndCancel } from './orders.js';

const handled = new EventEmitter();

/** Runs around every handler. */
const printStock: Interceptor = (next) => async (exchange) => {
  await next(exchange);
  const { key, kind } = exchange.message;
  console.log(`order ${key} ${kind}: ${app.get(Stock).reserved.get(key ?? '') ?? 'nothing'} is reserved`);
  handled.emit(`${key} ${kind}`);
};

@Module({
  imports: [
    TrunklineModule.forRoot({
      service: 'stock',
      engine: embedded({ memory: true }),
      interceptors: [printStock],
      globalEnhancers: false,
    }),
  ],
  providers: [Stock],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
// Orders are handled concurrently, but a cancellation never overtakes the event that placed its order.
const orders = ['A-1', 'A-2', 'A-3'];
await Promise.all(orders.flatMap((id) => [once(handled, `${id} cancelled`), placeAndCancel(app.get(Bus), id)]));
await app.close();
