import type { ChannelSpec } from '@trunkline/bus/engine';
import type { Admin } from '@trunkline/kafka-client';
import { type Logger, isFirstTime } from '@trunkline/kernel';
import type { KafkaSettings } from './options.js';
import { KAFKA_DEFAULT_RETENTION_MS, messageLifetimeMs } from './topic-configs.js';

const TIMEOUT_MS = 5_000;
const NAMES = ['retention.ms', 'segment.ms'];

/** Applies `ChannelSpec.outlives` and `raisesRetention`. Its methods never reject: the config check reports a topic that cannot be described. */
export class LinkedRetention {
  constructor(
    private readonly admin: Admin,
    private readonly logger: Logger,
    private readonly settings: Pick<KafkaSettings, 'createTopics' | 'topicConfigs'>,
  ) {}

  /** Replaces `outlives` with the retention that it requires now, if that is known. */
  async resolve(spec: ChannelSpec): Promise<ChannelSpec> {
    const { outlives, ...rest } = spec;
    const configs = outlives && (await this.#configsOf(outlives.channel));
    if (outlives === undefined || configs === undefined) return spec;
    return { ...rest, retentionMs: messageLifetimeMs(configs) + outlives.byMs };
  }

  /** Raises the retention of an existing topic if it is too short. */
  async raise(spec: ChannelSpec): Promise<void> {
    const { channel: name, outlives } = spec;
    if (spec.raisesRetention === true) await this.#raiseDefault(spec);
    if (outlives === undefined) return;
    const [{ retentionMs = 0 }, configs] = await Promise.all([this.resolve(spec), this.#configsOf(name)]);
    const currentMs = Number(configs?.['retention.ms'] ?? -1);
    if (currentMs < 0 || currentMs >= retentionMs) return;
    const value = Number.isSafeInteger(retentionMs) ? String(retentionMs) : '-1';
    await this.#set(name, currentMs, value, `its records must outlive those of ${outlives.channel}`);
  }

  async #raiseDefault({ channel, defaultRetentionMs }: ChannelSpec): Promise<void> {
    const wantedMs = Number(this.settings.topicConfigs['retention.ms'] ?? defaultRetentionMs ?? 0);
    if (wantedMs >= 0 && wantedMs <= KAFKA_DEFAULT_RETENTION_MS) return;
    const currentMs = Number((await this.#configsOf(channel))?.['retention.ms']);
    if (currentMs !== KAFKA_DEFAULT_RETENTION_MS) return;
    const reason = "its records must be kept for longer, unless the engine's topicConfigs state this retention.ms";
    await this.#set(channel, currentMs, String(wantedMs), reason);
  }

  /** Sets a topic's `retention.ms`, or else warns once. */
  async #set(name: string, currentMs: number, value: string, reason: string): Promise<void> {
    const topic = { type: 'topic', name, set: { 'retention.ms': value } } as const;
    const changed = this.settings.createTopics
      ? await this.admin.configs.alter([topic], { timeoutMs: TIMEOUT_MS }).catch(() => undefined)
      : undefined;
    if (changed?.get(topic)?.ok === true)
      return this.logger.info(`topic ${name} now has a longer retention: ${reason}`, topic.set);
    if (!isFirstTime(this, name)) return;
    this.logger.warn(`topic ${name} has retention.ms=${currentMs}: ${reason}; set it to ${value}`);
  }

  async #configsOf(name: string): Promise<Record<string, string | undefined> | undefined> {
    const topic = { type: 'topic', name } as const;
    const options = { names: NAMES, timeoutMs: TIMEOUT_MS };
    const configs = (await this.admin.configs.describe([topic], options).catch(() => undefined))?.get(topic)?.value;
    return configs && Object.fromEntries(NAMES.map((config) => [config, configs.get(config)?.value ?? undefined]));
  }
}
