import { randomUUID } from 'node:crypto';
import { Injectable } from '@nestjs/common';
import { Bus, Respond } from 'trunkline';
import { GetUser, type NewOrder, type Order, OrderPlaced, PlaceOrder } from './contracts.js';

@Injectable()
export class Orders {
  constructor(private readonly bus: Bus) {}

  @Respond(PlaceOrder)
  async place({ userId, product }: NewOrder): Promise<Order> {
    const { name } = await this.bus.request(GetUser, userId); // Its 404 reaches the HTTP client.
    const order = { id: randomUUID(), userId, product, customer: name };
    await this.bus.publish(OrderPlaced, order, { key: userId });
    return order;
  }
}
