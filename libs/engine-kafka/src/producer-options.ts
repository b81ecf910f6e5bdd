import { PRODUCER_DEFAULTS, type ProducerOptions } from '@trunkline/kafka-client';
import type { KafkaSettings } from './options.js';

/** The options that all producers of the engine have in common. */
export function producerOptions(settings: KafkaSettings): ProducerOptions {
  const { requestTimeoutMs, deliveryTimeoutMs, compression, maxRequestBytes } = settings;
  // A request always takes its first batch, whatever its size.
  const maxBatchBytes = Math.min(PRODUCER_DEFAULTS.maxBatchBytes, maxRequestBytes);
  return { requestTimeoutMs, deliveryTimeoutMs, compression, maxRequestBytes, maxBatchBytes };
}
