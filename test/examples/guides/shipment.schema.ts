import { queue, schema } from 'trunkline';
import { z } from 'zod';

export const shipmentSchema = z.object({
  email: z.email(),
  address: z.object({ city: z.string() }),
  shipBy: z.iso.datetime().transform((text) => new Date(text)),
});
export type Shipment = z.output<typeof shipmentSchema>;

export const Ship = queue('orders.ship', schema(shipmentSchema));
