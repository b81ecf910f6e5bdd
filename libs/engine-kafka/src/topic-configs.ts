import type { ChannelSpec } from '@trunkline/bus/engine';

/** Our broker's topic config for what a power failure may lose. Apache Kafka has no such config. */
export const FLUSH_CONFIG = 'trunkline.flush';
/** The shortest retention of a job topic that has one. With `expireJobs`, this is how long a job can wait. */
export const MIN_JOB_RETENTION_MS = 604_800_000;
/** The value of `retention.bytes` that removes the limit. */
export const NO_SIZE_LIMIT = '-1';

/** Space for the key, headers and framing in addition to the largest value. */
export const OVERHEAD_BYTES = 131_072;
const KAFKA_DEFAULT_MESSAGE_BYTES = 1_048_588;
export const KAFKA_DEFAULT_RETENTION_MS = 604_800_000;
const KAFKA_DEFAULT_SEGMENT_MS = 604_800_000;
/** Shorter segments would mean many small files. */
const MIN_SEGMENT_MS = 600_000;
/**
 * The segment size of a topic with `retention.bytes`, which deletes only whole segments. Managed services reject much
 * smaller segments.
 */
const SIZE_LIMITED_SEGMENT_BYTES = 67_108_864;
/** The active segment is never compacted, so these two bound what a table loads besides its latest values. */
const COMPACTED_SEGMENT_BYTES = 16_777_216;
const COMPACTED_SEGMENT_MS = 60_000;
/** Compaction merges segments. A large table with few changes would otherwise collect small ones for weeks. */
const MAX_COMPACTION_LAG_MS = 3_600_000;

export interface TopicConfigOptions {
  readonly maxMessageBytes: number;
  /** The option `topicConfigs`. */
  readonly overrides?: Readonly<Record<string, string>>;
  readonly withFlush: boolean;
  /** Job topics get no retention, because their workers delete the finished jobs. See `JobRetention`. */
  readonly keepsJobs?: boolean;
}

/** The configs of a new topic. */
export function topicConfigs(spec: ChannelSpec, options: TopicConfigOptions): Record<string, string> {
  const { flush, compact, isWork } = spec;
  const {
    'retention.ms': defaultRetention = spec.defaultRetentionMs?.toString(),
    'retention.bytes': retentionBytes,
    ...overrides
  } = options.overrides ?? {};
  const ownMs =
    spec.outlives === undefined
      ? spec.retentionMs
      : messageLifetimeMs({ ...overrides, 'retention.ms': defaultRetention }) + spec.outlives.byMs;
  const statedMs = ownMs ?? (defaultRetention === undefined ? undefined : Number(defaultRetention));
  const retentionMs = isWork === true && options.keepsJobs === true ? Infinity : statedMs;
  const configs: Record<string, string> = {};
  const maxMessageBytes = options.maxMessageBytes + OVERHEAD_BYTES;
  if (maxMessageBytes > KAFKA_DEFAULT_MESSAGE_BYTES) configs['max.message.bytes'] = String(maxMessageBytes);
  if (compact === true) {
    configs['cleanup.policy'] = 'compact';
    Object.assign(configs, promptCompactionConfigs(maxMessageBytes));
    // A stopped subscriber gets as long to receive a deletion as to receive the events of other topics.
    if (spec.isInternal !== true) configs['delete.retention.ms'] = String(KAFKA_DEFAULT_RETENTION_MS);
  } else if (retentionMs !== undefined && !(retentionMs >= 0 && Number.isSafeInteger(retentionMs))) {
    configs['retention.ms'] = '-1';
  } else if (retentionMs !== undefined) {
    const effectiveMs = isWork === true ? Math.max(retentionMs, MIN_JOB_RETENTION_MS) : retentionMs;
    configs['retention.ms'] = String(effectiveMs);
    // Retention deletes whole segments, and a segment stays open for a week by default.
    if (effectiveMs < KAFKA_DEFAULT_SEGMENT_MS) {
      configs['segment.ms'] = String(Math.max(effectiveMs, MIN_SEGMENT_MS));
    }
  }
  if (spec.retentionBytes !== undefined) {
    configs['retention.bytes'] = String(spec.retentionBytes);
    configs['segment.bytes'] = String(Math.max(SIZE_LIMITED_SEGMENT_BYTES, maxMessageBytes));
  }
  if (flush === 'os' && options.withFlush) configs[FLUSH_CONFIG] = 'os';
  if (needsNoSizeLimit(spec)) configs['retention.bytes'] = NO_SIZE_LIMIT;
  else if (retentionBytes !== undefined) configs['retention.bytes'] ??= retentionBytes;
  return { ...configs, ...overrides };
}

/** How long a topic may keep a message. A segment is deleted when its newest message expires. */
export function messageLifetimeMs(configs: Readonly<Record<string, string | undefined>>): number {
  const retentionMs = Number(configs['retention.ms'] ?? KAFKA_DEFAULT_RETENTION_MS);
  return retentionMs < 0 ? Infinity : retentionMs + Number(configs['segment.ms'] ?? KAFKA_DEFAULT_SEGMENT_MS);
}

/** A size limit would delete unfinished jobs or recent dead letters, and the brokers may have one by default. */
export function needsNoSizeLimit({ isWork, ignoresSizeLimit }: ChannelSpec): boolean {
  return isWork === true || ignoresSizeLimit === true;
}

/** The configs that make a topic's compaction run promptly. Its segments stay large enough for its largest batch. */
export function promptCompactionConfigs(maxMessageBytes: number): Record<string, string> {
  return {
    'segment.bytes': String(Math.max(COMPACTED_SEGMENT_BYTES, maxMessageBytes)),
    'segment.ms': String(COMPACTED_SEGMENT_MS),
    'max.compaction.lag.ms': String(MAX_COMPACTION_LAG_MS),
  };
}
