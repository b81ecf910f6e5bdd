import { TrunklineError } from '@trunkline/bus/engine';
import { PRODUCER_DEFAULTS, type ProducerOptions } from '@trunkline/kafka-client';
import { type Compression, asError } from '@trunkline/kernel';
import type { KafkaSettings } from './options.js';

/** The options that all producers of the engine have in common. */
export function producerOptions(settings: KafkaSettings): ProducerOptions {
  const { requestTimeoutMs, deliveryTimeoutMs, compression, maxRequestBytes } = settings;
  // A request always takes its first batch, whatever its size.
  const maxBatchBytes = Math.min(PRODUCER_DEFAULTS.maxBatchBytes, maxRequestBytes);
  return { requestTimeoutMs, deliveryTimeoutMs, compression, maxRequestBytes, maxBatchBytes };
}

/** Throws `UNSUPPORTED` if this process lacks the codec, which would otherwise fail every send. */
export function checkCompression({ compression }: KafkaSettings, codecs: Compression): void {
  if (compression === 'none') return;
  try {
    codecs.compress(compression, new Uint8Array(1));
  } catch (reason) {
    throw new TrunklineError('UNSUPPORTED', `kafka: compression: ${asError(reason).message}`, { cause: reason });
  }
}
