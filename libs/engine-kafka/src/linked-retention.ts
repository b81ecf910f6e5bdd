import type { ChannelSpec } from '@trunkline/bus/engine';
import type { Admin } from '@trunkline/client';
import type { Logger } from '@trunkline/kernel';
import { messageLifetimeMs } from './topic-configs.js';

const TIMEOUT_MS = 5_000;
const NAMES = ['retention.ms', 'segment.ms'];

/** Applies `ChannelSpec.outlives`. Its methods never reject: the config check reports a topic that cannot be described. */
export class LinkedRetention {
  readonly #warned = new Set<string>();

  constructor(
    private readonly admin: Admin,
    private readonly logger: Logger,
    private readonly mayAlter: boolean,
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
    if (outlives === undefined) return;
    const [{ retentionMs = 0 }, configs] = await Promise.all([this.resolve(spec), this.#configsOf(name)]);
    const currentMs = Number(configs?.['retention.ms'] ?? -1);
    if (currentMs < 0 || currentMs >= retentionMs) return;
    const value = Number.isSafeInteger(retentionMs) ? String(retentionMs) : '-1';
    const topic = { type: 'topic', name, set: { 'retention.ms': value } } as const;
    const changed = this.mayAlter
      ? await this.admin.configs.alter([topic], { timeoutMs: TIMEOUT_MS }).catch(() => undefined)
      : undefined;
    if (changed?.get(topic)?.ok === true)
      return this.logger.info(`topic ${name} now keeps its records longer than ${outlives.channel}`, topic.set);
    if (this.#warned.has(name)) return;
    this.#warned.add(name);
    this.logger.warn(
      `topic ${name} has retention.ms=${currentMs}: its records must outlive those of ${outlives.channel}; set it to ${value}`,
    );
  }

  async #configsOf(name: string): Promise<Record<string, string | undefined> | undefined> {
    const topic = { type: 'topic', name } as const;
    const options = { names: NAMES, timeoutMs: TIMEOUT_MS };
    const configs = (await this.admin.configs.describe([topic], options).catch(() => undefined))?.get(topic)?.value;
    return configs && Object.fromEntries(NAMES.map((config) => [config, configs.get(config)?.value ?? undefined]));
  }
}
