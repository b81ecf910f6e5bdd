import { JOB_STATES } from '@trunkline/job-store';
import { hasRole } from '@trunkline/kernel';
import { DROP_COPIES } from './calls/copies.js';
import type { ChannelConfig } from './channel-config.js';
import { configOf } from './channels.js';
import type { RedisContext } from './context.js';
import { isOutOfMemory } from './errors.js';
import { scopeArguments } from './jobs/arguments.js';
import { JobPartition } from './jobs/job-partition.js';
import type { PartitionKeys } from './keys.js';
import { CHECK_MEMORY, CONFIG_FIELDS } from './scripts.js';

/** Finished work is evicted by these ages in turn. The last leaves time to read a result or a broadcast. */
const AGES_MS = [2_592_000_000, 604_800_000, 86_400_000, 3_600_000, 600_000, 60_000, 15_000, 5_000];
/** An eviction frees this much more than the rejected batch needs, so that the next batches fit too. */
const HEADROOM_BYTES = 1_048_576;
/** After an eviction that freed too little, the next waits this long, plus the time that it took. */
const RETRY_MS = 1_000;
/** How long a list of the channels is reused. Warnings have the same interval. */
const LIST_INTERVAL_MS = 10_000;

interface Partition {
  readonly keys: PartitionKeys;
  readonly config: ChannelConfig;
}

/** Makes space in a full Redis by deleting telemetry, and then finished work before its time, in all channels of the prefix. */
export class Evictor {
  #nextMs = -Infinity;
  #listedMs = -Infinity;
  #channels: readonly string[] = [];

  constructor(private readonly context: RedisContext) {}

  /** Call it whenever Redis rejects a batch. Never rejects. */
  async makeSpace(target: PartitionKeys, bytes: number): Promise<void> {
    const { clock } = this.context.settings;
    const startedMs = clock.monotonicMs();
    if (startedMs < this.#nextMs) return await this.#trimQueue(target).catch(() => {});
    this.#nextMs = Infinity;
    const hasSpace = await this.#evict(target, bytes).catch(() => false);
    const nowMs = clock.monotonicMs();
    this.#nextMs = hasSpace ? nowMs : nowMs + RETRY_MS + (nowMs - startedMs);
  }

  /** It is cheap, so a queue that was just drained or purged accepts jobs without waiting for the next eviction. */
  async #trimQueue(keys: PartitionKeys): Promise<void> {
    const config = this.context.channels.known(keys.channel);
    if (config?.isWork === true) await this.context.trimmer.dropReplay(keys, config, 0);
  }

  /** A partition that fails, for example because the ACL hides it, does not stop the others. */
  async #evict(target: PartitionKeys, bytes: number): Promise<boolean> {
    const all = await this.#partitionsBeside(target);
    const telemetry = all.filter(({ config }) => config.isTelemetry === true);
    await Promise.all(telemetry.map(({ keys, config }) => this.context.trimmer.dropTelemetry(keys, config)));
    if (telemetry.length > 0 && (await this.#hasSpace(target, bytes))) return true;
    const partitions = all.filter(({ config }) => config.isTelemetry !== true);
    const calls = partitions.filter(({ config }) => config.isEphemeral);
    await Promise.allSettled(calls.map(({ keys }) => this.#dropCopies(keys)));
    if (calls.length > 0 && (await this.#hasSpace(target, bytes))) return true;
    const queues = partitions.filter(({ config }) => config.isWork);
    await Promise.allSettled(queues.map(({ keys, config }) => this.context.trimmer.dropReplay(keys, config, 0)));
    for (const ageMs of AGES_MS) {
      if (await this.#hasSpace(target, bytes)) return true;
      await Promise.allSettled(partitions.map((partition) => this.#evictOlder(partition, ageMs)));
    }
    return await this.#hasSpace(target, bytes);
  }

  async #dropCopies({ log }: PartitionKeys): Promise<void> {
    for (let count = 1; count > 0;) count = Number(await this.context.writes.run(DROP_COPIES, [log], []));
  }

  async #evictOlder({ keys, config }: Partition, ageMs: number): Promise<void> {
    const { writes, settings, trimmer } = this.context;
    if (!config.isWork) return await trimmer.dropReplay(keys, config, ageMs);
    // A finished tick keeps its time from running again.
    if (!config.isStored || hasRole(keys.channel, 'schedules')) return;
    const partition = new JobPartition(writes, settings, keys);
    let count = 0;
    for (const state of ['completed', 'cancelled'] as const) {
      const args = [JOB_STATES.indexOf(state) + 1, ageMs, ...scopeArguments({})];
      count += await partition.removeInSteps('clean', args, { isDurable: false });
    }
    if (count > 0) await trimmer.dropReplay(keys, config, 0);
  }

  /** Redis counts a command's arguments as used memory, so this measures free space without the right to run INFO. */
  async #hasSpace({ log }: PartitionKeys, bytes: number): Promise<boolean> {
    try {
      await this.context.writes.run(CHECK_MEMORY, [log], [Buffer.alloc(bytes + HEADROOM_BYTES)]);
      return true;
    } catch (reason) {
      if (isOutOfMemory(reason)) return false;
      throw reason;
    }
  }

  /** The partitions on the target's node that may hold telemetry or finished work. */
  async #partitionsBeside(target: PartitionKeys): Promise<readonly Partition[]> {
    const { settings, logger } = this.context;
    if (settings.clock.monotonicMs() - this.#listedMs >= LIST_INTERVAL_MS) {
      logger.warn(`Redis at ${settings.where} is full, so finished jobs and acknowledged events are deleted early`);
      this.#channels = await this.context.lister.names().catch(() => this.#channels);
      this.#listedMs = settings.clock.monotonicMs();
    }
    const channels = [...new Set([target.channel, ...this.#channels])];
    const partitions = (await Promise.all(channels.map((name) => this.#partitionsOf(name).catch(() => [])))).flat();
    const node = await this.#nodeOf(target);
    const nodes = await Promise.all(partitions.map(({ keys }) => this.#nodeOf(keys)));
    return partitions.filter((_, at) => nodes[at] === node);
  }

  /** It bypasses `Channels`, which would keep checking and restoring the channels of other services. */
  async #partitionsOf(channel: string): Promise<readonly Partition[]> {
    const { reads, keys } = this.context;
    const config = configOf(channel, await reads.command('hmget', [keys.config(channel), ...CONFIG_FIELDS]));
    if (config.isCompact || config.isEssential) return [];
    return Array.from({ length: config.partitions }, (_, index) => ({ keys: keys.partition(channel, index), config }));
  }

  async #nodeOf({ log }: PartitionKeys): Promise<string | undefined> {
    const { reads } = this.context;
    if (!('slots' in reads.client)) return undefined;
    return reads.client.slots[Number(await reads.command('cluster', ['keyslot', log]))]?.[0];
  }
}
