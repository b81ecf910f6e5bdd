import { Injectable } from '@nestjs/common';
import { isEmail } from 'class-validator';
import { Bus, Reject, Subscribe } from 'trunkline';
import { Delivered, Dispatched, OrderPlaced, QueryFinished, SendEmail } from '../contracts.js';
import type { SendEmail as SendEmailJob } from '../gen/trunkline/email/v1/email_pb.js';
import type { QueryFinished as QueryFinishedEvent } from '../gen/trunkline/query/v1/query_pb.js';
import { OrderPlacedEvent } from '../order.js';
import { Delivery, Dispatch } from '../shipment.js';
import { EmailComposer } from './email-composer.js';

/** Queues the e-mails that a person is waiting for. They overtake newsletters. */
@Injectable()
export class Notifications {
  constructor(
    private readonly bus: Bus,
    private readonly composer: EmailComposer,
  ) {}

  @Subscribe(OrderPlaced)
  async confirmOrder(order: OrderPlacedEvent): Promise<void> {
    await this.enqueue(this.composer.confirmation(order));
  }

  @Subscribe(Dispatched)
  async announceDispatch(event: Dispatch): Promise<void> {
    await this.enqueue(this.composer.shipment(event, 'dispatched', event.trackingCode));
  }

  @Subscribe(Delivered)
  async announceDelivery(event: Delivery): Promise<void> {
    await this.enqueue(this.composer.shipment(event, 'delivered', event.leftAt));
  }

  @Subscribe(QueryFinished)
  async sendQueryResult(query: QueryFinishedEvent): Promise<void> {
    if (!isEmail(query.email)) throw new Reject(`${JSON.stringify(query.email)} is not an e-mail address`);
    await this.enqueue(this.composer.queryResult(query));
  }

  /** Skips an e-mail that was sent. Its job id alone is unique only until the job has finished. */
  async enqueue(email: SendEmailJob): Promise<void> {
    const { id, to } = email;
    if ((await this.bus.job(SendEmail, id).status())?.state === 'completed') return;
    await this.bus.enqueue(SendEmail, email, { id, dedupeId: id, key: to.toLowerCase(), priority: 'high' });
  }
}
