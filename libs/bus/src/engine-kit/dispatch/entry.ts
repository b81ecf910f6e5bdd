import type { Timer } from '@trunkline/kernel';
import type { Delivery, Failures } from '../../core/engine.js';

/** An unfinished message of a partition. */
export interface EntryOf<Queue> {
  readonly queue: Queue;
  readonly offset: number;
  readonly bytes: number;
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
    bytes: sizeOf(delivery),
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

export function sizeOf({ key, value }: Delivery): number {
  return (value?.byteLength ?? 0) + (key?.byteLength ?? 0);
}

/** Copies a delivery, so that it does not retain the response from which it was read. */
export function copyDelivery(delivery: Delivery): Delivery {
  const { key, value } = delivery;
  const headers = new Map([...delivery.headers].map(([name, bytes]) => [name, copyBytes(bytes)]));
  return { ...delivery, key: key && copyBytes(key), value: value && copyBytes(value), headers };
}

/** A `Buffer` stays a `Buffer`, whose own `slice` does not copy. */
function copyBytes(bytes: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes);
}
