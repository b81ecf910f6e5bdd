// The examples of docs/calls.md.
import { Injectable } from '@nestjs/common';
import { type Bus, Respond, type UploadMessage, call, callError, json } from 'trunkline';

interface Order {
  readonly id: string;
}
export const GetPrice = call('prices.get', { request: json<string>(), reply: json<number>(), timeoutMs: 5_000 });
export const NoFunds = callError<{ missing: number }>('NO_FUNDS', { status: 402 });
export const Charge = call('accounts.charge', { request: json<number>(), reply: json<void>(), errors: [NoFunds] });
export const ListOrders = call.stream('orders.list', { request: json<string>(), item: json<Order>() });
export const ImportOrders = call.upload('orders.import', {
  request: json<{ customer: string }>(),
  part: json<Order>(),
  reply: json<number>(),
});
export const GetVersion = call('version.get', { request: json<null>(), reply: json<string>(), broadcast: true });

@Injectable()
export class Database {
  readonly #orders = new Map<string, Order[]>();

  async *ordersOf(customer: string) {
    yield* this.#orders.get(customer) ?? [];
  }

  async save(customer: string, orders: Order[]) {
    this.#orders.set(customer, orders);
  }
}

@Injectable()
export class Responders {
  private balance = 100;
  constructor(private readonly database: Database) {}

  @Respond(GetPrice)
  price(product: string) {
    return product.length;
  }

  @Respond(Charge)
  charge(amount: number) {
    if (amount > this.balance) throw NoFunds({ missing: amount - this.balance });
    this.balance -= amount;
  }

  @Respond(ListOrders)
  async *list(customer: string) {
    for await (const order of this.database.ordersOf(customer)) yield order;
  }

  @Respond(ImportOrders)
  async import({ customer }: { customer: string }, { parts }: UploadMessage<Order>) {
    const orders: Order[] = [];
    for await (const order of parts) orders.push(order); // throws if the caller cancels, fails or crashes
    await this.database.save(customer, orders);
    return orders.length;
  }

  @Respond(GetVersion)
  version() {
    return '1.0.0';
  }
}

export async function requestPrice(bus: Bus, signal: AbortSignal) {
  const price = await bus.request(GetPrice, 'anvil', { timeoutMs: 2_000, signal });
  return price;
}

export async function overdraw(bus: Bus) {
  let missing = 0;
  try {
    await bus.request(Charge, 120);
  } catch (error) {
    if (!NoFunds.is(error)) throw error;
    missing = error.details.missing;
  }
  return missing;
}

export async function listOrders(bus: Bus) {
  const ids: string[] = [];
  for await (const order of bus.requestStream(ListOrders, 'ada')) ids.push(order.id);
  return ids;
}

export async function importOrders(bus: Bus, orders: Iterable<Order>) {
  const count = await bus.upload(ImportOrders, { customer: 'ada' }, orders);
  return count;
}

export async function gatherVersions(bus: Bus) {
  const { replies, failures } = await bus.gather(GetVersion, null, { timeoutMs: 500 });
  return { replies, failures };
}
