// The services of docs/postgres.md and the README.
import { Transactional } from '@nestjs-cls/transactional';
import { Inject, Injectable } from '@nestjs/common';
import { Bus, type Message, Subscribe } from 'trunkline';
import { PostgresInbox } from 'trunkline/postgres';
import { type Order, OrderPlaced, StockTaken } from '../databases.js';

@Injectable()
export class Orders {
  constructor(
    @Inject('orders') private readonly orders: { save(order: Order): Promise<unknown> },
    @Inject('stock') private readonly stock: { take(product: string): Promise<unknown> },
    private readonly bus: Bus,
    private readonly inbox: PostgresInbox,
  ) {}

  @Transactional()
  async place(order: Order) {
    await this.orders.save(order);
    await this.bus.publish(OrderPlaced, order, { key: order.id }); // delivered if and only if this commits
  }

  @Subscribe(OrderPlaced)
  async onOrder(order: Order, message: Message) {
    await this.inbox.once('stock', message, async () => {
      await this.stock.take(order.product);
      await this.bus.publish(StockTaken, order, { key: order.id });
    });
  }
}
