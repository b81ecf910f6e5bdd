import type { Delivery } from '@trunkline/bus';
import type { FetchedRecord } from '@trunkline/client';

/** A record as a delivery: views on the bytes that came, and the headers by name. */
export function deliveryOf(record: FetchedRecord): Delivery {
  const { topic: channel, partition, offset, timestampMs, key, value, headersByName: headers } = record;
  return { channel, partition, offset, timestampMs, key, value, headers, attempt: 1 };
}
