import type { Delivery } from '@trunkline/bus/engine';
import type { FetchedRecord } from '@trunkline/kafka-client';

/** Converts a record to a delivery. The key and value are views of the fetched bytes. */
export function deliveryOf(record: FetchedRecord): { -readonly [Field in keyof Delivery]: Delivery[Field] } {
  const { topic: channel, partition, offset, timestampMs, key, value, headersByName: headers } = record;
  return { channel, partition, offset, timestampMs, key, value, headers, attempt: 1 };
}
