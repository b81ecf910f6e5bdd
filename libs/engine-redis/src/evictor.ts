import { JOB_STATES } from '@trunkline/job-store';
import { hasRole } from '@trunkline/kernel';
import { DROP_COPIES } from './calls/copies.js';
import type { ChannelConfig } from './channel-config.js';
import { configOf } from './channels.js';
import type { RedisContext } from './context.js';
import { DeadLetterSpace } from './dead-letter-space.js';
import { isOutOfMemory } from './errors.js';
import { scopeArguments } from './jobs/arguments.js';
import { JobPartition } from './jobs/job-partition.js';
import type { PartitionKeys } from './keys.js';
import { CHECK_MEMORY, CONFIG_FIELDS, EVICT } from './scripts.js';

/** Each class is evicted by these ages in turn: from 243 days, by halves. The last leaves 5 s to read a result or a broadcast. */
const AGES_MS = Array.from({ length: 23 }, (_, step) => 5_000 * 2 ** (22 - step));
/** The most that one round takes from a partition. */
const MAX_STEP_ITEMS = 16_384;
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

/**
 * Deletes up to `count` of a partition's oldest items of one class, if they have this age. Resolves with 0 if none has,
 * or with -1 if a lower age would free none either.
 */
type EvictionStep = (partition: Partition, ageMs: number, count: number) => Promise<number>;

/**
 * Makes space in a full Redis, in all channels of the prefix. It deletes telemetry and copies, then the unhandled events
 * that are past their retention, and last finished work before its time. A forgotten group thus displaces no result.
 */
export class Evictor {
  readonly deadLetters: DeadLetterSpace;
  #nextMs = -Infinity;
  #listedMs = -Infinity;
  #channels: readonly string[] = [];

  constructor(private readonly context: RedisContext) {
    this.deadLetters = new DeadLetterSpace(context);
  }

  /** Call it whenever Redis rejects a batch. Never rejects. */
  async makeSpace(target: PartitionKeys, bytes: number): Promise<void> {
    const { clock } = this.context.settings;
    const startedMs = clock.monotonicMs();
    if (this.#nextMs === Infinity) return;
    if (startedMs < this.#nextMs) return await this.#trimQueue(target).catch(() => {});
    this.#nextMs = Infinity;
    const hasSpace = await this.#evict(target, bytes).catch(() => false);
    const nowMs = clock.monotonicMs();
    this.#nextMs = hasSpace ? nowMs : nowMs + RETRY_MS + (nowMs - startedMs);
  }

  /** It is cheap, so a queue that was just drained or purged accepts jobs without waiting for the next eviction. */
  async #trimQueue(keys: PartitionKeys): Promise<void> {
    const config = this.context.channels.known(keys.channel);
    if (config?.isWork === true) await this.context.trimmer.dropReplay(keys, config);
  }

  /** A partition that fails, for example because the ACL hides it, does not stop the others. */
  async #evict(target: PartitionKeys, bytes: number): Promise<boolean> {
    const all = await this.#partitionsBeside(target);
    const telemetry = all.filter(({ config }) => config.isTelemetry === true);
    await Promise.all(telemetry.map(({ keys, config }) => this.context.trimmer.dropTelemetry(keys, config)));
    if (telemetry.length > 0 && (await this.#hasSpace(target, bytes))) return true;
    const partitions = all.filter(({ config }) => config.isTelemetry !== true && !config.isEssential);
    const letters = all.filter(({ config }) => config.isDeadLetters === true).map(({ keys }) => keys);
    const calls = partitions.filter(({ config }) => config.isEphemeral);
    await Promise.allSettled(calls.map(({ keys }) => this.#dropCopies(keys)));
    if (calls.length > 0 && (await this.#hasSpace(target, bytes))) return true;
    const queues = partitions.filter(({ config }) => config.isWork);
    // Replay copies of jobs have no reader that needs time, so even the newest are evicted.
    const topics = partitions.filter(({ config }) => !config.isWork);
    const hasSpace = (): Promise<boolean> => this.#hasSpace(target, bytes);
    return (
      (await evictOldest(queues, (...step) => this.#evictMessages(...step), hasSpace, [...AGES_MS, 0])) ||
      (letters.length > 0 && (await this.deadLetters.free(letters).then(hasSpace))) ||
      (await evictOldest(topics, (...step) => this.#evictMessages(...step, { evictsUnhandled: true }), hasSpace)) ||
      (await evictOldest(partitions, (...step) => this.#evictFinished(...step), hasSpace)) ||
      (await hasSpace())
    );
  }

  async #dropCopies({ log }: PartitionKeys): Promise<void> {
    for (let count = 1; count > 0;) count = Number(await this.context.writes.run(DROP_COPIES, [log], []));
  }

  async #evictMessages(
    { keys, config }: Partition,
    ageMs: number,
    count: number,
    { evictsUnhandled = false } = {},
  ): Promise<number> {
    const { writes, settings } = this.context;
    if (config.isStored) {
      const args = [ageMs, Number.MAX_SAFE_INTEGER, config.retentionMs, count];
      return (await new JobPartition(writes, settings, keys).request('sweep', args)).integer();
    }
    const args = [ageMs, count, config.isWork ? 0 : config.retentionMs, Number(evictsUnhandled)];
    return Number(await writes.run(EVICT, [keys.log, keys.end], args));
  }

  async #evictFinished({ keys, config }: Partition, ageMs: number, count: number): Promise<number> {
    const { writes, settings, trimmer } = this.context;
    if (!config.isWork) return await this.#evictMessages({ keys, config }, ageMs, count);
    // A finished tick keeps its time from running again.
    if (!config.isStored || hasRole(keys.channel, 'schedules')) return 0;
    const partition = new JobPartition(writes, settings, keys);
    let removed = 0;
    for (const state of ['completed', 'cancelled'] as const) {
      const reply = await partition.request('clean', [
        JOB_STATES.indexOf(state) + 1,
        ageMs,
        ...scopeArguments({}),
        1,
        0,
        count,
      ]);
      reply.count();
      removed += reply.integer();
    }
    if (removed > 0) await trimmer.dropReplay(keys, config);
    return removed;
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

  /** The partitions on the target's node that may hold telemetry, finished work or resolved dead letters. */
  async #partitionsBeside(target: PartitionKeys): Promise<readonly Partition[]> {
    const { settings, logger } = this.context;
    if (settings.clock.monotonicMs() - this.#listedMs >= LIST_INTERVAL_MS) {
      const deleted = 'unhandled events past their retention, finished jobs and acknowledged events';
      logger.warn(`Redis at ${settings.where} is full, so ${deleted} are deleted early`);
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
    if (config.isCompact || (config.isEssential && config.isDeadLetters !== true)) return [];
    return Array.from({ length: config.partitions }, (_, index) => ({ keys: keys.partition(channel, index), config }));
  }

  async #nodeOf({ log }: PartitionKeys): Promise<string | undefined> {
    const { reads } = this.context;
    if (!('slots' in reads.client)) return undefined;
    return reads.client.slots[Number(await reads.command('cluster', ['keyslot', log]))]?.[0];
  }
}

/**
 * Evicts one class until there is space, and resolves with whether there is. The sizes of its items are unknown, so the
 * count grows by half in each round, which takes at most about half as much again as is needed.
 */
async function evictOldest(
  partitions: readonly Partition[],
  evict: EvictionStep,
  hasSpace: () => Promise<boolean>,
  agesMs: readonly number[] = AGES_MS,
): Promise<boolean> {
  const candidates = new Set(partitions);
  for (const ageMs of agesMs) {
    let active = [...candidates];
    for (let count = 1; active.length > 0; count = Math.min(Math.ceil(1.5 * count), MAX_STEP_ITEMS)) {
      const evicted = await Promise.all(active.map((partition) => evict(partition, ageMs, count).catch(() => -1)));
      for (const [at, partition] of active.entries()) if (evicted[at]! < 0) candidates.delete(partition);
      active = active.filter((_, at) => evicted[at]! > 0);
      if (active.length > 0 && (await hasSpace())) return true;
    }
  }
  return false;
}
