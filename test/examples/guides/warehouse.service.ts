import { Injectable } from '@nestjs/common';
import { Bus, type Message, Subscribe, json, topic } from 'trunkline';

export interface Order {
  id: string;
}

export const OrderPlaced = topic('sales.orders.placed', json<Order>(), { partitions: 8 });
export const StockReserved = topic('stock.reserved', json<Order>());

@Injectable()
export class WarehouseService {
  constructor(private readonly bus: Bus) {}

  async place(order: Order) {
    await this.bus.publish(OrderPlaced, order, { key: order.id, headers: { tenant: 'acme' } });
  }

  @Subscribe(OrderPlaced)
  async onOrder(order: Order, message: Message) {
    await this.bus.publish(StockReserved, order, { key: order.id, cause: message });
  }
}
