import { Injectable } from '@nestjs/common';
import { Bus, json, topic } from 'trunkline';
import { DataSource } from 'typeorm';

export interface Order {
  id: string;
}

export const OrderPlaced = topic('checkout.orders.placed', json<Order>());

@Injectable()
export class CheckoutService {
  constructor(
    private readonly dataSource: DataSource,
    private readonly bus: Bus,
  ) {}

  async place(order: Order) {
    await this.dataSource.transaction(async (manager) => {
      await this.bus.publish(OrderPlaced, order); // delivered if and only if this commits
      await manager.insert('orders', order);
    });
  }
}
