import { Injectable } from '@nestjs/common';
import { isEmail } from 'class-validator';
import { Reject, Subscribe } from 'trunkline';
import { Delivered, Dispatched, OrderPlaced, QueryFinished } from '../contracts.js';
import type { QueryFinished as QueryFinishedEvent } from '../gen/trunkline/query/v1/query_pb.js';
import { OrderPlacedEvent } from '../order.js';
import { Delivery, Dispatch } from '../shipment.js';
import { EmailComposer } from './email-composer.js';
import { EmailQueue } from './email-queue.js';

/** Turns events into e-mails. */
@Injectable()
export class Notifications {
  constructor(
    private readonly emails: EmailQueue,
    private readonly composer: EmailComposer,
  ) {}

  @Subscribe(OrderPlaced, { from: 'earliest' })
  async confirmOrder(order: OrderPlacedEvent): Promise<void> {
    await this.emails.add(this.composer.confirmation(order));
  }

  @Subscribe(Dispatched, { from: 'earliest' })
  async announceDispatch(event: Dispatch): Promise<void> {
    await this.emails.add(this.composer.shipment(event, 'dispatched', event.trackingCode));
  }

  @Subscribe(Delivered, { from: 'earliest' })
  async announceDelivery(event: Delivery): Promise<void> {
    await this.emails.add(this.composer.shipment(event, 'delivered', event.leftAt));
  }

  @Subscribe(QueryFinished, { from: 'earliest' })
  async sendQueryResult(query: QueryFinishedEvent): Promise<void> {
    if (!isEmail(query.email)) throw new Reject(`${JSON.stringify(query.email)} is not an e-mail address`);
    await this.emails.add(this.composer.queryResult(query));
  }
}
