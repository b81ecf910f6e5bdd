// The saga of docs/steps.md.
import { Injectable } from '@nestjs/common';
import { Bus, OnJobFailed, Reject, Subscribe, Work, exponential, json, queue, topic } from 'trunkline';
import { CardDeclined, Outcomes, Payments, Stock } from './services.js';

export type Order = { id: string; cents: number; shipByMs: number };

const LONG_RETRY = { attempts: 100, backoff: exponential(1_000, 600_000) };

// The kinds of one queue share its keys, so an order's cancellation waits for its checkout.
export const OrderSteps = queue('orders.steps', json(), { tracked: true });
export const Checkout = OrderSteps.jobKind('checkout', json<Order>());
export const Cancel = OrderSteps.jobKind('cancel', json<Order>());
export const OrderPaid = topic('orders.paid', json<Order>());
export const OrderShipped = topic('orders.shipped', json<{ id: string }>());

@Injectable()
export class Orders {
  constructor(
    private readonly bus: Bus,
    private readonly outcomes: Outcomes,
    private readonly stock: Stock,
    private readonly payments: Payments,
  ) {}

  async place(order: Order): Promise<void> {
    await this.bus.enqueue(Checkout, order, { id: `checkout/${order.id}`, key: order.id });
  }

  @Work(Checkout, { retry: { never: [CardDeclined] } })
  async checkout(order: Order): Promise<void> {
    const { id, cents, shipByMs } = order;
    if (await this.outcomes.isDecided(id)) return;
    // The deadline is stored first, so the effects are undone however this job ends.
    await this.bus.enqueue(Cancel, order, { id: `deadline/${id}`, key: id, at: new Date(shipByMs) });
    await this.stock.reserve(id);
    await this.payments.charge(id, cents);
    await this.bus.publish(OrderPaid, order, { key: id });
  }

  @Subscribe(OrderShipped, { retry: LONG_RETRY })
  async confirm({ id }: { id: string }): Promise<void> {
    const outcome = await this.outcomes.decide(id, 'confirmed');
    if (outcome === 'cancelled') throw new Reject(`order ${id} was shipped, but is already cancelled`);
  }

  @Work(Cancel, { retry: LONG_RETRY })
  async cancel({ id }: Order): Promise<void> {
    const outcome = await this.outcomes.decide(id, 'cancelled');
    if (outcome === 'confirmed') return;
    await this.payments.refund(id);
    await this.stock.release(id);
  }

  @OnJobFailed(Checkout)
  async cancelEarly(order: Order): Promise<void> {
    await this.bus.enqueue(Cancel, order, { key: order.id });
  }
}
