import type { ChannelSpec } from '@trunkline/bus/engine';
import type { Admin, ConfigEntry } from '@trunkline/kafka-client';
import type { Logger } from '@trunkline/kernel';
import { MIN_JOB_RETENTION_MS, NO_SIZE_LIMIT, needsNoSizeLimit, promptCompactionConfigs } from './topic-configs.js';

const TUNING_CONFIGS = ['segment.bytes', 'segment.ms', 'min.compaction.lag.ms', 'max.compaction.lag.ms'];
const DESCRIBE_TIMEOUT_MS = 5_000;

/** Removes a size limit that a topic has from the brokers' defaults. Returns whether it did. */
async function removeInheritedSizeLimit(
  admin: Admin,
  name: string,
  limit: ConfigEntry | undefined,
  logger: Logger,
): Promise<boolean> {
  if (limit === undefined || limit.source === 'dynamic_topic' || Number(limit.value ?? -1) < 0) return false;
  const topic = { type: 'topic', name, set: { 'retention.bytes': NO_SIZE_LIMIT } } as const;
  const changed = await admin.configs.alter([topic], { timeoutMs: DESCRIBE_TIMEOUT_MS }).catch(() => undefined);
  if (changed?.get(topic)?.ok !== true) return false;
  logger.info(
    `topic ${name} no longer has the brokers' default size limit, which would delete messages early`,
    topic.set,
  );
  return true;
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
export function hasCheckedConfigs(spec: ChannelSpec): boolean {
  return needsNoSizeLimit(spec) || spec.compact === true;
}

/**
 * Warns about queues, dead-letter topics and compacted topics whose configs lose messages or cannot be read. If
 * `mayAlter`, it makes compaction prompt and removes an inherited size limit. Never rejects.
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
  const names = ['retention.ms', 'retention.bytes', 'cleanup.policy', 'max.message.bytes', ...TUNING_CONFIGS];
  const options = { names, timeoutMs: DESCRIBE_TIMEOUT_MS, sharesConnection: true };
  const described = await admin.configs.describe(resources, options).catch(() => undefined);
  for (const spec of checked) {
    const outcome = described?.get({ type: 'topic', name: spec.channel });
    if (outcome?.ok !== true) {
      const text = `the retention and cleanup policy of topic ${spec.channel} are unknown; checking them needs DescribeConfigs`;
      logger.warn(text, { error: outcome?.error.message ?? 'no response' });
      continue;
    }
    const policy = outcome.value.get('cleanup.policy')?.value ?? 'delete';
    const limit = outcome.value.get('retention.bytes');
    const isRemoved =
      mayAlter && needsNoSizeLimit(spec) && (await removeInheritedSizeLimit(admin, spec.channel, limit, logger));
    const retention = {
      ms: Number(outcome.value.get('retention.ms')?.value ?? -1),
      bytes: isRemoved ? -1 : Number(limit?.value ?? -1),
    };
    for (const problem of problemsOf(spec, policy, retention)) logger.warn(`topic ${spec.channel} has ${problem}`);
    if (mayAlter && spec.isExternal !== true && spec.compact === true && policy === 'compact')
      await enablePromptCompaction(admin, spec.channel, outcome.value, logger);
  }
}

function problemsOf(
  { channel, compact, isWork }: ChannelSpec,
  policy: string,
  { ms, bytes }: { readonly ms: number; readonly bytes: number },
): string[] {
  if (compact === true) {
    if (!policy.includes('delete') || (ms < 0 && bytes < 0)) return [];
    const when = ms >= 0 ? `after ${ms} ms` : `beyond ${bytes} bytes`;
    return [
      `cleanup.policy=${policy}: keys are lost ${when}; set it to compact: trunkline topics alter ${channel} --set cleanup.policy=compact`,
    ];
  }
  const noun = isWork === true ? 'job' : 'message';
  if (policy.includes('compact')) {
    return [`cleanup.policy=${policy}: a ${noun} is lost when a later one has the same key; set it to delete`];
  }
  if (!policy.includes('delete')) return [];
  const problems: string[] = [];
  if (isWork === true && ms >= 0 && ms < MIN_JOB_RETENTION_MS) {
    problems.push(`retention.ms=${ms}: jobs that wait longer are lost; set it to at least ${MIN_JOB_RETENTION_MS}`);
  }
  if (bytes >= 0)
    problems.push(
      `retention.bytes=${bytes}: the oldest ${noun}s of a larger backlog are lost; set it to ${NO_SIZE_LIMIT}`,
    );
  return problems;
}
