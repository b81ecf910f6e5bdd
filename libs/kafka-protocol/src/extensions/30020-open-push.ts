import { api } from '../api.js';
import { int16, int32, struct } from '../schema.js';

const request = struct({
  /** The credit with which each subscription starts. */
  windowBytes: int32,
  // Tag 0 is retired.
});

const response = struct({
  errorCode: int16,
  /** How many subscriptions the connection may have at a time. */
  maxSubscriptions: int32,
});

/**
 * OpenPush (30020): switches the connection to push mode. From then on, a request with a negative correlation id starts
 * a subscription.
 */
export const OpenPush = api({ key: 30020, name: 'OpenPush', versions: [1, 1], flexibleFrom: 0, request, response });

/** The size of the frame that ends a subscription. It holds only the subscription's id. */
export const SUBSCRIPTION_END_BYTES = 4;

/** Encodes the frame that ends a subscription, including its size prefix. */
export function encodeSubscriptionEnd(id: number): Uint8Array {
  return Uint8Array.of(0, 0, 0, SUBSCRIPTION_END_BYTES, id >>> 24, id >>> 16, id >>> 8, id);
}

/** The correlation id of an idle frame, whose body lists subscriptions that are running and have nothing to send. */
export const IDLE_FRAME_ID = -(2 ** 31);

/** Encodes an idle frame, including its size prefix. */
export function encodeIdleFrame(subscriptionIds: readonly number[]): Uint8Array {
  const fields = [4 + 4 * subscriptionIds.length, IDLE_FRAME_ID, ...subscriptionIds];
  const view = new DataView(new ArrayBuffer(4 * fields.length));
  fields.forEach((field, at) => view.setInt32(4 * at, field));
  return new Uint8Array(view.buffer);
}

/** The subscription ids of an idle frame without its size prefix. Undefined if it is malformed. */
export function decodeIdleFrame(frame: Uint8Array): number[] | undefined {
  if (frame.byteLength % 4 !== 0) return undefined;
  const view = new DataView(frame.buffer, frame.byteOffset, frame.byteLength);
  const ids: number[] = [];
  for (let at = 4; at < frame.byteLength; at += 4) ids.push(view.getInt32(at));
  return ids;
}
