import { Injectable } from '@nestjs/common';
import { Bus, type Message, Subscribe, json, topic } from 'trunkline';
import { PostgresInbox } from 'trunkline/postgres';
import { execute, transaction } from './database.js';

export interface Order {
  readonly id: string;
  readonly quantity: number;
}

export const OrderPlaced = topic('orders.placed', json<Order>());

@Injectable()
export class Orders {
  constructor(private readonly bus: Bus) {}

  /** The event is sent if and only if the order is stored. */
  async place(order: Order): Promise<void> {
    await transaction(async () => {
      await this.bus.publish(OrderPlaced, order, { key: 'anvil' });
      await execute('INSERT INTO trunkline_example.orders VALUES ($1, $2)', [order.id, order.quantity]);
    });
  }
}

@Injectable()
export class Stock {
  readonly handled = new Set<string>();

  constructor(private readonly inbox: PostgresInbox) {}

  @Subscribe(OrderPlaced)
  async take({ id, quantity }: Order, message: Message): Promise<void> {
    const isNew = await this.inbox.once('stock', message, async () => {
      await execute('UPDATE trunkline_example.stock SET anvils = anvils - $1', [quantity]);
    });
    console.log(`stock: order ${id} ${isNew ? `took ${quantity}` : 'was delivered again, and took nothing'}`);
    // Stands for a crash between the commit and the acknowledgement.
    if (id === 'A-1' && message.attempt === 1) throw new Error('simulated failure after the commit');
    this.handled.add(id);
  }
}
