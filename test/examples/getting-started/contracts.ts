import { call, json, queue, topic } from 'trunkline';

export interface Order {
  id: string;
  email: string;
}

export const OrderPlaced = topic('orders.placed', json<Order>());
export const SendReceipt = queue('receipts.send', json<{ to: string }>());
export const GetPrice = call('prices.get', { request: json<string>(), reply: json<number>() });
