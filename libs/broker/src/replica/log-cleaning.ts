import type { Clock, Logger, Random } from '@trunkline/kernel';
import { LogCleaner, type LogCleanerConfig, type PartitionLog } from '@trunkline/broker-log';
import {
  brokerConfigText,
  INTERNAL_TOPICS,
  type MetadataImage,
  type MetadataManager,
} from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { LogDirectories } from '../directories/log-directories.js';

export interface LogCleaningOptions {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Starts the cleaner for the logs of all data directories. */
export function startLogCleaner(options: LogCleaningOptions, directories: LogDirectories): LogCleaner {
  const { clock, random, logger } = options;
  return new LogCleaner({
    clock,
    random,
    logger,
    config: cleanerConfigOf(options, options.metadata.image),
    logs: () => logsIn(directories),
  });
}

/** Reads the current `log.cleaner.*` settings. */
export function cleanerConfigOf({ config }: LogCleaningOptions, image: MetadataImage): LogCleanerConfig {
  const text = (name: string): string => brokerConfigText(image.configs, config.statics, name) ?? '';
  const isEnabled = text('log.cleaner.enable').trim().toLowerCase() === 'true';
  return {
    concurrency: isEnabled ? Number(text('log.cleaner.threads')) : 0,
    backoffMs: Number(text('log.cleaner.backoff.ms')),
    dedupeBufferBytes: Number(text('log.cleaner.dedupe.buffer.size')),
    ioBufferBytes: Number(text('log.cleaner.io.buffer.size')),
    ioBytesPerSecondMax: Number.parseFloat(text('log.cleaner.io.max.bytes.per.second')) || Infinity,
  };
}

/** The coordinators bound the internal topics themselves, and replay every batch from the log start. */
function* logsIn(directories: LogDirectories): Generator<PartitionLog> {
  for (const { logs } of directories.online) {
    for (const log of logs.logs()) {
      // A log that is not in service has no high watermark. With several directories, its wrapper knows whether it is.
      const replica = directories.placed(log.identity)?.log ?? log;
      const isInService = log.replicatedEnd !== undefined && replica.replicatedEnd !== undefined;
      if (isInService && !INTERNAL_TOPICS.has(log.identity.topic)) yield log;
    }
  }
}
