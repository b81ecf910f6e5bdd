import { Injectable, Logger } from '@nestjs/common';
import { Bus, Respond, Subscribe, Work } from 'trunkline';
import { GetPrice, type Order, OrderPlaced, SendReceipt } from './contracts.js';

@Injectable()
export class OrdersService {
  private readonly logger = new Logger(OrdersService.name);
  constructor(private readonly bus: Bus) {}

  @Subscribe(OrderPlaced) // every subscribing service receives each event
  async onOrder(order: Order) {
    await this.bus.enqueue(SendReceipt, { to: order.email });
  }

  @Work(SendReceipt) // one worker runs each job
  sendReceipt(job: { to: string }) {
    this.logger.log(`Receipt sent to ${job.to}`);
  }

  @Respond(GetPrice) // one responder replies to each request
  price(product: string) {
    return product === 'anvil' ? 25 : 10;
  }
}
