import { type Delivery, type StoredMessages, copyDelivery } from '@trunkline/bus/engine';
import type { RedisContext } from './context.js';
import { deliveryOf } from './delivery.js';

/** See `PartitionLog.read`. An entry's id starts with its offset plus one. */
export async function readOffsets(
  { keys, reads, channels }: RedisContext,
  channel: string,
  partition: number,
  offsets: readonly number[],
): Promise<StoredMessages> {
  const { log } = keys.partition(channel, partition);
  const ranges: [first: number, last: number][] = [];
  for (const offset of offsets) {
    const previous = ranges.at(-1);
    if (previous?.[1] === offset) previous[1] += 1;
    else ranges.push([offset + 1, offset + 1]);
  }
  const replies = await Promise.all(ranges.map((range) => reads.command('xrange', [log, ...range], true)));
  const deliveries = replies.flat().map((entry) => copyDelivery(deliveryOf(channel, partition, entry)));
  if (deliveries.length === offsets.length || (await channels.find(channel)).isCompact)
    return { deliveries, logStart: 0 };
  const [first] = (await reads.command('xrange', [log, '-', '+', 'COUNT', 1], true)) as readonly unknown[];
  return {
    deliveries,
    logStart: first === undefined ? offsets.at(-1)! + 1 : deliveryOf(channel, partition, first).offset,
  };
}

/** See `EngineAdmin.peek`. */
export async function peek(context: RedisContext, channel: string, offset: number, count: number): Promise<Delivery[]> {
  const range = [context.keys.partition(channel, 0).log, offset + 1, '+', 'COUNT', count];
  const entries = (await context.reads.command('xrange', range, true)) as readonly unknown[];
  return entries.map((entry) => deliveryOf(channel, 0, entry));
}
