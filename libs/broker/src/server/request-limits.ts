import { READ_LIMITS, type ReadLimits } from '@trunkline/kafka-protocol';
import type { AnyHandler } from './handler.js';
import { REQUEST_HEAP_BYTES_MAX } from '../config/server-limits.js';

/** The heap that a typical handler needs for one topic, partition or group of a request, its response included. */
const ELEMENT_HEAP_BYTES = 512;

/** For APIs whose elements are mostly numbers or keys that get no response of their own. */
export const SMALL_ELEMENT_HEAP_BYTES = 128;

/** For APIs that start an asynchronous operation for each element. */
export const LARGE_ELEMENT_HEAP_BYTES = 1400;

/** The limits under which a handler's requests are decoded, so that handling one takes about `heapBytesMax` at most. */
export function requestReadLimits(
  { elementHeapBytes }: AnyHandler,
  heapBytesMax: number = REQUEST_HEAP_BYTES_MAX,
): ReadLimits {
  return { ...READ_LIMITS, decodedBytesMax: heapBytesMax, elementBytes: elementHeapBytes ?? ELEMENT_HEAP_BYTES };
}
