import { Injectable } from '@nestjs/common';
import { Pool, type PoolClient } from 'pg';
import { type Message, Subscribe, json, topic } from 'trunkline';
import { PostgresInbox, PostgresOutbox, pgTransactions } from 'trunkline/postgres';

export interface Order {
  readonly id: string;
  readonly quantity: number;
}

export const OrderPlaced = topic('orders.placed', json<Order>());

const connectionString = process.env['DATABASE_URL'];
if (!connectionString) throw new Error('set DATABASE_URL, or start this with `npm run example outbox`');
export const pool = new Pool({ connectionString, max: 1 }); // PGlite takes one connection. A server needs no `max`.
export const transaction = pgTransactions<PoolClient>(pool);

@Injectable()
export class Orders {
  constructor(private readonly outbox: PostgresOutbox) {}

  /** The event is sent if and only if the order is stored. */
  async place(order: Order): Promise<void> {
    await transaction(async (sql) => {
      await this.outbox.publish(sql, OrderPlaced, order, { key: 'anvil' });
      await sql.query('INSERT INTO trunkline_example.orders VALUES ($1, $2)', [order.id, order.quantity]);
    });
  }
}

@Injectable()
export class Stock {
  readonly handled = new Set<string>();

  constructor(private readonly inbox: PostgresInbox<PoolClient>) {}

  @Subscribe(OrderPlaced)
  async take({ id, quantity }: Order, message: Message): Promise<void> {
    const isNew = await this.inbox.once('stock', message, async (sql) => {
      await sql.query('UPDATE trunkline_example.stock SET anvils = anvils - $1', [quantity]);
    });
    console.log(`stock: order ${id} ${isNew ? `took ${quantity}` : 'was delivered again, and took nothing'}`);
    // Stands for a crash between the commit and the acknowledgement.
    if (id === 'A-1' && message.attempt === 1) throw new Error('simulated failure after the commit');
    this.handled.add(id);
  }
}
