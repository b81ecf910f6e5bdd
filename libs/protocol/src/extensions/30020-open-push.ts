import { api } from '../api.js';
import { int16, int32, struct } from '../schema.js';

const request = struct({
  /** The credit with which each subscription starts. */
  windowBytes: int32,
});

const response = struct({
  errorCode: int16,
  /** How many subscriptions the connection may have at a time. */
  maxSubscriptions: int32,
});

/**
 * OpenPush (30020): switches the connection to push mode. From then on, a request with a negative correlation id starts
 * a subscription, and {@link DEFERRABLE_BIT} marks a request whose response may be deferred.
 *
 * Version 1 has the same fields. A broker that offers it also accepts subscriptions to OffsetCommit, which run once.
 */
export const OpenPush = api({ key: 30020, name: 'OpenPush', versions: [0, 1], flexibleFrom: 0, request, response });

/** Set in a correlation id if a successful response may wait for the next frame on the connection. */
export const DEFERRABLE_BIT = 0x4000_0000;

/** The size of the frame that ends a subscription. It holds only the subscription's id. */
export const SUBSCRIPTION_END_BYTES = 4;

/** Encodes the frame that ends a subscription, including its size prefix. */
export function encodeSubscriptionEnd(id: number): Uint8Array {
  return Uint8Array.of(0, 0, 0, SUBSCRIPTION_END_BYTES, id >>> 24, id >>> 16, id >>> 8, id);
}
