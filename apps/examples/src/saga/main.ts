import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, Subscribe, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { type Order, OrderPaid, OrderShipped, Orders } from './orders.js';
import { Outcomes, Payments, Stock } from './services.js';

/** A mock of the warehouse, which overlooks one order. */
@Injectable()
class Warehouse {
  constructor(private readonly bus: Bus) {}

  @Subscribe(OrderPaid)
  async ship({ id }: Order): Promise<void> {
    if (id !== 'A-2') await this.bus.publish(OrderShipped, { id }, { key: id });
  }
}

@Module({
  imports: [TrunklineModule.forRoot({ service: 'orders', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [Orders, Outcomes, Stock, Payments, Warehouse],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const orders = app.get(Orders);
const outcomes = app.get(Outcomes).byOrder;
const stock = app.get(Stock).byOrder;
const payments = app.get(Payments).byOrder;

await orders.place({ id: 'A-1', cents: 2_500, shipByMs: Date.now() + 60_000 });
await orders.place({ id: 'A-2', cents: 2_500, shipByMs: Date.now() + 1_000 }); // Misses its deadline.
await orders.place({ id: 'A-3', cents: 99_000, shipByMs: Date.now() + 60_000 }); // Its card is declined.
while (outcomes.size < 3) await sleep(50);
await app.close();

for (const id of ['A-1', 'A-2', 'A-3']) {
  console.log(`${id} is ${outcomes.get(id)}: stock ${stock.get(id)}, payment ${payments.get(id)}`);
}
