import type { Timer } from '@trunkline/kernel';
import type { Delivery, Failures } from '../../core/engine.js';
import { memoryBytesOf, payloadBytesOf } from '../message-memory.js';

/** An unfinished message of a partition. */
export interface EntryOf<Queue> {
  readonly queue: Queue;
  readonly offset: number;
  /** The size of its key and value. */
  readonly bytes: number;
  /** What it counts against the process's budget. */
  readonly memoryBytes: number;
  readonly orderKey: number;
  /** Undefined once it is finished. */
  delivery: Delivery | undefined;
  /** Undefined until it is rejected for the first time. */
  retry: Retry | undefined;
  /** When it started, on the monotonic clock. Undefined while it is not running. */
  startedMs: number | undefined;
  /** Its neighbors in offset order. */
  previous: EntryOf<Queue> | undefined;
  next: EntryOf<Queue> | undefined;
  /** The next message with its key, and the next one in the ready list. */
  nextWithKey: EntryOf<Queue> | undefined;
  nextReady: EntryOf<Queue> | undefined;
}

/** The pending redelivery of a rejected message. */
export interface Retry {
  readonly attempt: number;
  readonly failures: Failures | undefined;
  /** See `Delivery.localState`. */
  readonly localState: unknown;
  /** Milliseconds since the epoch. */
  readonly dueMs: number;
  /** It waits in a rate limiter's queue, not for a time. */
  readonly isQueued: boolean;
  /** It has not failed: this process has no handler for its kind. */
  readonly awaitsHandler?: boolean;
  /** See `RedeliverOptions.isSelective`. */
  readonly isSelective?: boolean;
  timer: Timer | undefined;
}

/** The order key of messages that wait for no other. */
export const UNORDERED = -1;

export function createEntry<Queue>(queue: Queue, delivery: Delivery, orderKey: number): EntryOf<Queue> {
  return {
    queue,
    offset: delivery.offset,
    bytes: payloadBytesOf(delivery),
    memoryBytes: memoryBytesOf(delivery),
    orderKey,
    delivery,
    retry: undefined,
    startedMs: undefined,
    previous: undefined,
    next: undefined,
    nextWithKey: undefined,
    nextReady: undefined,
  };
}
