import { type Cluster, Producer } from '@trunkline/kafka-client';
import type { KafkaSettings } from './options.js';
import { producerOptions } from './producer-options.js';

/** Telemetry that is older than this is not worth sending. */
const DELIVERY_TIMEOUT_MS = 10_000;
const UNKNOWN_TOPIC_MS = 3_000;

/**
 * The producer for telemetry. It has its own buffer and connection and no producer id, so a topic that is denied, missing
 * or without a leader cannot affect the application's messages.
 */
export function bestEffortProducer(cluster: Cluster, settings: KafkaSettings): Producer {
  return new Producer(cluster, {
    ...producerOptions(settings),
    acks: 1,
    idempotent: false,
    requestTimeoutMs: DELIVERY_TIMEOUT_MS,
    deliveryTimeoutMs: DELIVERY_TIMEOUT_MS,
    unknownTopicTimeoutMs: UNKNOWN_TOPIC_MS,
    maxBlockMs: 0,
    connectionName: 'produce-telemetry',
  });
}
