import { call, json, topic } from 'trunkline';
import { z } from 'zod';

export const NewOrder = z.object({ userId: z.string(), product: z.string().min(1) });
export type NewOrder = z.infer<typeof NewOrder>;
export type Order = NewOrder & { id: string; customer: string };

export const GetUser = call('users.get', { request: json<string>(), reply: json<{ name: string }>() });
export const PlaceOrder = call('orders.place', { request: json<NewOrder>(), reply: json<Order>() });
export const OrderPlaced = topic('orders.placed', json<Order>());
