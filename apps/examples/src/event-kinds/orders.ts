// The examples of docs/event-kinds.md.
import { Injectable } from '@nestjs/common';
import { type Bus, Subscribe, json, topic } from 'trunkline';

interface OrderPlaced {
  readonly id: string;
  readonly sku: string;
}

interface OrderCancelled {
  readonly id: string;
  readonly reason: string;
}

export const Orders = topic('orders', json<{ id: string }>());
export const Placed = Orders.eventKind('placed', json<OrderPlaced>());
export const Cancelled = Orders.eventKind('cancelled', json<OrderCancelled>());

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

export async function placeAndCancel(bus: Bus, id: string) {
  await bus.publish(Placed, { id, sku: 'anvil' }, { key: id });
  await bus.publish(Cancelled, { id, reason: 'too heavy' }, { key: id });
}
