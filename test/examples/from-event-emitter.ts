// The samples of docs/migrating/event-emitter.md. test/integration/engines/migrations/in-memory-events.spec.ts runs them.
import { Injectable } from '@nestjs/common';
import { EventEmitter2 } from '@nestjs/event-emitter';
import { Type } from 'class-transformer';
import { IsDate, IsString } from 'class-validator';
import { Bus, Subscribe, dto, json, topic } from 'trunkline';
import { Mailer } from './mailer.js';

interface Order {
  id: string;
  email: string;
}

export const OrderPlaced = topic('orders.placed', json<Order>());

@Injectable()
export class Orders {
  constructor(
    private readonly events: EventEmitter2,
    private readonly bus: Bus,
  ) {}

  async place(order: Order) {
    await this.bus.publish(OrderPlaced, order, { key: order.id });
    this.events.emit('order.placed', order); // for the other listeners
  }
}

@Injectable()
export class Receipts {
  constructor(private readonly mailer: Mailer) {}

  @Subscribe(OrderPlaced)
  async send(order: Order) {
    await this.mailer.send({ to: order.email, subject: 'Receipt' });
  }
}

export class Shipment {
  @IsString() id!: string;
  @Type(() => Date) @IsDate() shippedAt!: Date;
}
export const OrderShipped = topic('orders.shipped', dto(Shipment));

@Injectable()
export class Surveys {
  constructor(private readonly mailer: Mailer) {}

  @Subscribe(OrderPlaced, { group: 'surveys', from: 'latest' })
  async send(order: Order) {
    await this.mailer.send({ to: order.email, subject: 'Survey' });
  }
}
