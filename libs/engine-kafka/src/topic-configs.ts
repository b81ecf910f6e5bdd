import type { ChannelSpec } from '@trunkline/bus/engine';
import type { Admin, ConfigEntry } from '@trunkline/client';
import type { Logger } from '@trunkline/kernel';

/** Our broker's topic config for what a power failure may lose. Apache Kafka has no such config. */
export const FLUSH_CONFIG = 'trunkline.flush';
/** A log cannot tell finished jobs from unfinished ones, so all of them must outlive a week without workers. */
export const MIN_JOB_RETENTION_MS = 604_800_000;

/** Space for the key, headers and framing in addition to the largest value. */
export const OVERHEAD_BYTES = 131_072;
const KAFKA_DEFAULT_MESSAGE_BYTES = 1_048_588;
const KAFKA_DEFAULT_SEGMENT_MS = 604_800_000;
/** Shorter segments would mean many small files. */
const MIN_SEGMENT_MS = 600_000;
/** A size limit also deletes whole segments. Managed services reject much smaller ones. */
const SIZE_LIMITED_SEGMENT_BYTES = 67_108_864;
/** The active segment is never compacted, so these two bound what a table loads besides its latest values. */
const COMPACTED_SEGMENT_BYTES = 16_777_216;
const COMPACTED_SEGMENT_MS = 60_000;
/** Compaction merges segments. A large table with few changes would otherwise collect small ones for weeks. */
const MAX_COMPACTION_LAG_MS = 3_600_000;
const TUNING_CONFIGS = ['segment.bytes', 'segment.ms', 'min.compaction.lag.ms', 'max.compaction.lag.ms'];
const DESCRIBE_TIMEOUT_MS = 5_000;

export interface TopicConfigOptions {
  readonly maxMessageBytes: number;
  /** The option `topicConfigs`. */
  readonly overrides?: Readonly<Record<string, string>>;
  readonly withFlush: boolean;
  readonly withSegmentMs: boolean;
  readonly withPromptCompaction: boolean;
}

/** The configs of a new topic. */
export function topicConfigs(spec: ChannelSpec, options: TopicConfigOptions): Record<string, string> {
  const { flush, compact, isWork } = spec;
  const { 'retention.ms': defaultRetention, 'retention.bytes': retentionBytes, ...overrides } = options.overrides ?? {};
  const retentionMs = spec.retentionMs ?? (defaultRetention === undefined ? undefined : Number(defaultRetention));
  const configs: Record<string, string> = {};
  const maxMessageBytes = options.maxMessageBytes + OVERHEAD_BYTES;
  if (maxMessageBytes > KAFKA_DEFAULT_MESSAGE_BYTES) configs['max.message.bytes'] = String(maxMessageBytes);
  if (compact === true) {
    configs['cleanup.policy'] = 'compact';
    if (options.withPromptCompaction) Object.assign(configs, promptCompactionConfigs(maxMessageBytes));
  } else if (retentionMs !== undefined && !(retentionMs >= 0 && Number.isSafeInteger(retentionMs))) {
    configs['retention.ms'] = '-1';
  } else if (retentionMs !== undefined) {
    const effectiveMs = isWork === true ? Math.max(retentionMs, MIN_JOB_RETENTION_MS) : retentionMs;
    configs['retention.ms'] = String(effectiveMs);
    // Retention deletes whole segments, and a segment stays open for a week by default.
    if (options.withSegmentMs && effectiveMs < KAFKA_DEFAULT_SEGMENT_MS) {
      configs['segment.ms'] = String(Math.max(effectiveMs, MIN_SEGMENT_MS));
    }
  }
  if (spec.retentionBytes !== undefined) {
    configs['retention.bytes'] = String(spec.retentionBytes);
    if (options.withSegmentMs) configs['segment.bytes'] = String(Math.max(SIZE_LIMITED_SEGMENT_BYTES, maxMessageBytes));
  }
  if (flush === 'os' && options.withFlush) configs[FLUSH_CONFIG] = 'os';
  // A size limit would delete unfinished jobs.
  if (retentionBytes !== undefined && isWork !== true) configs['retention.bytes'] ??= retentionBytes;
  return { ...configs, ...overrides };
}

/** A segment must hold the topic's largest batch. */
function promptCompactionConfigs(maxMessageBytes: number): Record<string, string> {
  return {
    'segment.bytes': String(Math.max(COMPACTED_SEGMENT_BYTES, maxMessageBytes)),
    'segment.ms': String(COMPACTED_SEGMENT_MS),
    'max.compaction.lag.ms': String(MAX_COMPACTION_LAG_MS),
  };
}

/** Gives an existing compacted topic the configs of a new one, unless an operator has tuned its compaction. */
async function enablePromptCompaction(
  admin: Admin,
  name: string,
  configs: ReadonlyMap<string, ConfigEntry>,
  logger: Logger,
): Promise<void> {
  const set = promptCompactionConfigs(Number(configs.get('max.message.bytes')?.value ?? 0));
  if (TUNING_CONFIGS.some((config) => configs.get(config)?.source === 'dynamic_topic')) return;
  if (Number(configs.get('min.compaction.lag.ms')?.value ?? 0) > 0) return;
  const topic = { type: 'topic', name, set } as const;
  const changed = await admin.configs.alter([topic], { timeoutMs: DESCRIBE_TIMEOUT_MS }).catch(() => undefined);
  const outcome = changed?.get(topic);
  if (outcome?.ok === true) return logger.info(`topic ${name} is now configured for prompt compaction`, set);
  logger.debug(`cannot configure topic ${name} for prompt compaction`, {
    error: outcome?.error.message ?? 'no response',
  });
}

/** Whether {@link checkTopicConfigs} reads the configs of this channel's topic. */
export function hasCheckedConfigs({ isWork, compact }: ChannelSpec): boolean {
  return isWork === true || compact === true;
}

/**
 * Warns about queues and compacted topics whose configs lose messages or cannot be read, and makes compaction prompt
 * if `mayAlter`.
 * Never rejects.
 */
export async function checkTopicConfigs(
  admin: Admin,
  specs: readonly ChannelSpec[],
  logger: Logger,
  mayAlter = true,
): Promise<void> {
  const checked = specs.filter(hasCheckedConfigs);
  if (checked.length === 0) return;
  const resources = checked.map(({ channel }) => ({ type: 'topic', name: channel }) as const);
  const names = ['retention.ms', 'cleanup.policy', 'max.message.bytes', ...TUNING_CONFIGS];
  const options = { names, timeoutMs: DESCRIBE_TIMEOUT_MS };
  const described = await admin.configs.describe(resources, options).catch(() => undefined);
  for (const spec of checked) {
    const outcome = described?.get({ type: 'topic', name: spec.channel });
    if (outcome?.ok !== true) {
      const text = `the retention and cleanup policy of topic ${spec.channel} are unknown; checking them needs DescribeConfigs`;
      logger.warn(text, { error: outcome?.error.message ?? 'no response' });
      continue;
    }
    const policy = outcome.value.get('cleanup.policy')?.value ?? 'delete';
    const problem = problemOf(spec, policy, Number(outcome.value.get('retention.ms')?.value ?? -1));
    if (problem !== undefined) logger.warn(`topic ${spec.channel} has ${problem}`);
    if (mayAlter && spec.compact === true && policy === 'compact')
      await enablePromptCompaction(admin, spec.channel, outcome.value, logger);
  }
}

function problemOf({ compact }: ChannelSpec, policy: string, retentionMs: number): string | undefined {
  const expires = policy.includes('delete') && retentionMs >= 0;
  if (compact === true) {
    return expires ? `cleanup.policy=${policy}: keys are lost after ${retentionMs} ms; set it to compact` : undefined;
  }
  if (policy.includes('compact')) {
    return `cleanup.policy=${policy}: a job is lost when a later one has the same key; set it to delete`;
  }
  if (!expires || retentionMs >= MIN_JOB_RETENTION_MS) return undefined;
  return `retention.ms=${retentionMs}: jobs that wait longer are lost; set it to at least ${MIN_JOB_RETENTION_MS}`;
}
