// The examples of docs/topics.md.
import { Injectable } from '@nestjs/common';
import { Bus, type Message, Subscribe, json, topic } from 'trunkline';
import { type Order, OrderPlaced } from './guides/warehouse.service.js';

export const OrderBooked = topic('orders.booked', json<Order>());
export const Prices = topic('prices', json<number>(), { compact: true, tombstones: true });

@Injectable()
export class Warehouse {
  readonly counted: string[] = [];
  readonly cache = new Set<string>();

  @Subscribe(OrderPlaced, { group: 'analytics', from: 'latest' })
  count(order: Order) {
    this.counted.push(order.id);
  }

  @Subscribe(OrderPlaced, { broadcast: true })
  invalidate(order: Order) {
    this.cache.delete(order.id);
  }
}

@Injectable()
export class Accounting {
  constructor(private readonly bus: Bus) {}

  @Subscribe(OrderPlaced, { transactional: true })
  async book(order: Order, message: Message) {
    await this.bus.publish(OrderBooked, order, { cause: message }); // commits together with the acknowledgement
  }
}

export async function readHistory(bus: Bus, yesterday: Date) {
  const rows: [number, string][] = [];
  for await (const { payload, message } of bus.history(OrderPlaced, { since: yesterday })) {
    rows.push([message.offset, payload.id]);
  }
  return rows;
}

export async function replay(bus: Bus, yesterday: Date) {
  const billing = bus.group(OrderPlaced, 'billing');
  await billing.pause();
  await billing.moveTo(yesterday);
  await billing.resume();
}

export async function readTable(bus: Bus) {
  await bus.publish(Prices, 25, { key: 'anvil' });
  await bus.publish(Prices, null, { key: 'rocket' }); // a tombstone deletes the key

  const prices = bus.table(Prices);
  await prices.ready();
  const price = prices.get('anvil');
  return { price, size: prices.size };
}
