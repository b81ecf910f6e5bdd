// The examples of docs/event-kinds.md, and of another team's topic in docs/topics.md.
import { Injectable } from '@nestjs/common';
import { type Bus, type CloudEvent, Subscribe, cloudEvent, json, topic } from 'trunkline';

interface OrderPlaced {
  readonly id: string;
  readonly sku: string;
}

interface OrderCancelled {
  readonly id: string;
  readonly reason: string;
}

interface Entry {
  readonly cents: number;
}

export const Orders = topic('orders', json<{ id: string }>());
export const Placed = Orders.eventKind('placed', json<OrderPlaced>());
export const Cancelled = Orders.eventKind('cancelled', json<OrderCancelled>());

export const Ledger = topic('ledger', json(), { external: true, kindHeader: '__TypeId__' });
export const Booked = Ledger.eventKind('com.example.EntryBooked', json<Entry>());

export const Payments = topic('payments', cloudEvent(json<Entry>()), { external: true });

@Injectable()
export class Stock {
  readonly reserved = new Map<string, string>();

  @Subscribe(Placed)
  reserve({ id, sku }: OrderPlaced) {
    this.reserved.set(id, sku);
  }

  @Subscribe(Cancelled)
  release({ id }: OrderCancelled) {
    this.reserved.delete(id);
  }
}

@Injectable()
export class Revenue {
  cents = 0;

  @Subscribe(Payments)
  onPayment({ type, data }: CloudEvent<Entry>) {
    if (type === 'payment.settled') this.cents += data.cents;
  }
}

export async function placeAndCancel(bus: Bus, id: string) {
  await bus.publish(Placed, { id, sku: 'anvil' }, { key: id });
  await bus.publish(Cancelled, { id, reason: 'too heavy' }, { key: id });
}
