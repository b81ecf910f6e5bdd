import type { Delivery } from '../../../core/engine.js';
import type { FinalFailure } from './dead-letter-writer.js';

/** State that a delivery leaves for the next delivery of the same message in this process. */
export interface RedeliveryState {
  /** The message has already waited in the rate limiter's queue. */
  readonly hasWaited?: boolean;
  /** Set if only the dead-letter write failed. The handler is not run again. */
  readonly failure?: FinalFailure;
  /** The dead letter exists, and only the tracker has yet to record the failure. */
  readonly isWritten?: boolean;
}

export const HAS_WAITED: RedeliveryState = { hasWaited: true };
/**
 * With leases, any `localState` keeps a retry in its process. A retry during an outage needs that, because health names
 * the blocked message until this process sees it succeed. So does a run alone, of which only this process knows.
 */
export const STAYS_HERE: RedeliveryState = {};

/** The cast is safe, because only the delivery pipeline sets `localState`. */
export function redeliveryStateOf(delivery: Delivery): RedeliveryState | undefined {
  return delivery.localState as RedeliveryState | undefined;
}
