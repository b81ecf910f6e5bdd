import { Subscribe, TrunklineModule, json, topic } from 'trunkline';
import { memory } from 'trunkline/memory';

interface Order {
  readonly id: string;
}

const engine = memory();
const OrderPlaced = topic('orders.placed', json<Order>());

export function renamed(): void {
  TrunklineModule.forRoot({ service: 'store', groupService: 'shop', engine });
}

export class MovedHandlers {
  constructor(private readonly receipts: { send(order: Order): Promise<void> }) {}

  @Subscribe(OrderPlaced, { groupService: 'shop' })
  async sendReceipt(order: Order) {
    await this.receipts.send(order);
  }
}
