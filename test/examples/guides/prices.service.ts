import { Injectable } from '@nestjs/common';
import { Bus, Respond, call, json } from 'trunkline';

export const GetPrice = call('prices.unit', { request: json<string>(), reply: json<number>(), timeoutMs: 5_000 });

@Injectable()
export class PricesService {
  constructor(private readonly bus: Bus) {}

  async total(product: string, quantity: number) {
    const price = await this.bus.request(GetPrice, product, { timeoutMs: 2_000 });
    return price * quantity;
  }

  @Respond(GetPrice) // usually in another application
  price(product: string) {
    return product === 'anvil' ? 25 : 10;
  }
}
