import {
  CONFIG_RESOURCE_TYPES,
  type MetadataImage,
  brokerConfigText,
  topicConfigText,
} from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { MemoryBudget } from './memory-budget.js';

/** Memory that a connection has held for less than this is taken to be in use, not hoarded. */
export const HOLD_GRACE_MS = 2_000;
/**
 * What a connection may buffer in addition to the largest message: the other fields of its frame, and bytes that were
 * read after that frame.
 */
const FRAME_OVERHEAD_BYTES = 1024 * 1024;

/**
 * Picks the connections to close when a shared budget is exhausted by connections that hold memory without making
 * progress: the largest holders, until the rest hold at most `toleratedBytes`. Under ordinary overload, where memory
 * turns over, it picks none, and back-pressure applies.
 *
 * With a small budget, `toleratedBytes` may be less than the largest allowed message, which a slow client could then
 * never transfer. The largest holder is therefore ignored if it alone exceeds `toleratedBytes`, but holds at most
 * `frameBytesMax`.
 */
export function hoarders<T>(
  budget: MemoryBudget,
  connections: Iterable<T>,
  hoardedBytes: (connection: T) => number,
  toleratedBytes: number,
  frameBytesMax: (connection: T) => number,
): T[] {
  if (!budget.isSpent) return [];
  const holders = Array.from(connections, (connection) => ({ connection, bytes: hoardedBytes(connection) }));
  holders.sort((left, right) => right.bytes - left.bytes);
  const [largest] = holders;
  if (largest !== undefined && largest.bytes > toleratedBytes && largest.bytes <= frameBytesMax(largest.connection)) {
    holders.shift();
  }
  let total = holders.reduce((sum, { bytes }) => sum + bytes, 0);
  const picked: T[] = [];
  for (const { connection, bytes } of holders) {
    if (total <= toleratedBytes) break;
    picked.push(connection);
    total -= bytes;
  }
  return picked;
}

/** The size of a request or response with the largest message that any topic allows. */
export function largestFrameBytes({ configs }: MetadataImage, { statics, limits }: BrokerConfig): number {
  let bytes = Number(brokerConfigText(configs, statics, 'message.max.bytes'));
  for (const topic of configs.names(CONFIG_RESOURCE_TYPES.topic)) {
    bytes = Math.max(bytes, Number(topicConfigText(configs, statics, topic, 'max.message.bytes')));
  }
  return Math.min(bytes, limits.requestBytesMax) + FRAME_OVERHEAD_BYTES;
}
