import { ApiError } from '@trunkline/kernel';
import { ConsumerProtocolSubscription, Reader } from '@trunkline/kafka-protocol';

/** The protocol type of consumers. Only their metadata is parsed, and only to find the subscribed topics. */
export const CONSUMER_PROTOCOL_TYPE = 'consumer';

/**
 * Returns the topics of a consumer subscription, or undefined if the bytes are not a valid subscription.
 *
 * It reads only the version 0 fields, which every later version starts with. Invalid bytes never throw.
 */
export function subscribedTopics(metadata: Uint8Array): readonly string[] | undefined {
  try {
    const reader = new Reader(metadata, 'subscription');
    if (reader.int16() < 0) return undefined;
    return ConsumerProtocolSubscription.read(reader, 0).topics;
  } catch (reason) {
    if (reason instanceof ApiError) return undefined;
    throw reason;
  }
}

/** Returns the union of the subscribed topics, or undefined if any subscription cannot be parsed. */
export function unionOfTopics(subscriptions: Iterable<Uint8Array>): ReadonlySet<string> | undefined {
  const all = new Set<string>();
  for (const subscription of subscriptions) {
    const topics = subscribedTopics(subscription);
    if (topics === undefined) return undefined;
    for (const topic of topics) all.add(topic);
  }
  return all;
}
