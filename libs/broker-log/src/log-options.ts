import type { Clock, Compression, Crc32c, Disk, Logger, Offset, Uuid } from '@trunkline/kernel';
import type { DiskSpaceTracker } from './manager/disk-space-tracker.js';
import type { LogConfig } from './log.js';
import type { ProducerBudget } from './producers/producer-budget.js';
import type { ReadAhead } from './partition/read-ahead.js';
import type { TailBudget } from './partition/tail-cache.js';

/** Identifies the partition in a log directory. It is stored in `partition.metadata` and checked on open. */
export interface LogIdentity {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
}

/** The ports and shared resources that a log needs. */
export interface LogDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly logger: Logger;
  /** Bounds the producer state of all logs together. Default: each log has only its own limit. */
  readonly producerBudget?: ProducerBudget;
}

export interface LogOptions extends LogDependencies {
  /** The log's directory, which is created if it is missing. */
  readonly dir: string;
  readonly identity: LogIdentity;
  readonly config: LogConfig;
  /** Whether the last shutdown was clean, in which case only the tail is checked. */
  readonly clean: boolean;
  /** The memory budget shared by the tail caches of all logs. Default: 16 MiB for this log alone. */
  readonly tailBudget?: TailBudget;
  /** The size limit of this log's tail cache. Default: 8 MiB. */
  readonly tailBytesMax?: number;
  /** Shared by the logs of a directory. Default: nothing is read in advance. */
  readonly readAhead?: ReadAhead;
  /** Tracks the free space on the directory's volume. Default: free space is not checked. */
  readonly room?: DiskSpaceTracker;
  /** Called once when a write or sync has failed, after the log's own `onFailed`. */
  readonly onLogFailed?: (reason: Error) => void;
  /** The start offset of a newly created log. Default: 0. */
  readonly startOffset?: Offset;
}

/** The default log settings: Kafka's defaults, with the flush mode `group-commit`. */
export const DEFAULT_LOG_CONFIG: LogConfig = Object.freeze({
  segmentBytesMax: 1024 ** 3,
  segmentMs: 7 * 24 * 3600 * 1000,
  indexBytesMax: 10 * 1024 ** 2,
  indexIntervalBytes: 4096,
  retentionMs: 7 * 24 * 3600 * 1000,
  retentionBytes: -1,
  deletes: true,
  compacts: false,
  timestampType: 'CreateTime',
  messageBytesMax: 1_048_588,
  flush: 'group-commit',
  flushIntervalMs: 1000,
  producerIdExpirationMs: 24 * 3600 * 1000,
});
