// The samples of docs/migrating/cqrs.md. test/integration/engines/migrations/in-memory-events.spec.ts runs them.
import { Injectable } from '@nestjs/common';
import { type AggregateRoot, CommandBus, CommandHandler, EventBus } from '@nestjs/cqrs';
import { Bus, Subscribe, json, topic } from 'trunkline';
import { Mailer } from './mailer.js';

export class PlaceOrder {
  constructor(
    readonly id: string,
    readonly email: string,
  ) {}
}
export class OrderPlacedEvent {
  constructor(
    readonly id: string,
    readonly email: string,
  ) {}
}
export class ShipOrder {
  constructor(readonly id: string) {}
}

export const OrderPlaced = topic('orders.placed', json<OrderPlacedEvent>());

@CommandHandler(PlaceOrder)
export class Orders {
  constructor(
    private readonly events: EventBus,
    private readonly bus: Bus,
  ) {}

  async execute({ id, email }: PlaceOrder) {
    const event = new OrderPlacedEvent(id, email);
    await this.bus.publish(OrderPlaced, event, { key: id });
    this.events.publish(event); // for the other handlers and sagas
  }
}

@Injectable()
export class Receipts {
  constructor(private readonly mailer: Mailer) {}

  @Subscribe(OrderPlaced)
  async handle(event: OrderPlacedEvent) {
    await this.mailer.send({ to: event.email, subject: 'Receipt' });
  }
}

export async function commit(order: AggregateRoot, bus: Bus) {
  for (const event of order.getUncommittedEvents()) {
    if (event instanceof OrderPlacedEvent) await bus.publish(OrderPlaced, event, { key: event.id });
  }
  order.commit();
}

@Injectable()
export class Shipping {
  constructor(private readonly commands: CommandBus) {}

  @Subscribe(OrderPlaced, { group: 'shipping', from: 'latest' })
  async ship(event: OrderPlacedEvent) {
    await this.commands.execute(new ShipOrder(event.id));
  }
}
