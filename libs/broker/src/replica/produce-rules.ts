import type { TopicConfig } from '@trunkline/broker-metadata';
import { DECOMPRESSED_BYTES_MAX, type ProduceRules } from '@trunkline/kafka-records';

/** Derives the validation rules for produced batches from a topic's config, for clients that support zstd. */
export function produceRules(config: TopicConfig): ProduceRules {
  const { compressionType } = config;
  return {
    messageBytesMax: config.messageBytesMax,
    timestampType: config.timestampType,
    timestampBeforeMaxMs: config.timestampBeforeMaxMs,
    timestampAfterMaxMs: config.timestampAfterMaxMs,
    compacts: config.compacts,
    compressionType: compressionType === 'uncompressed' ? 'none' : compressionType,
    decompressedBytesMax: DECOMPRESSED_BYTES_MAX,
    takesZstd: true,
  };
}
