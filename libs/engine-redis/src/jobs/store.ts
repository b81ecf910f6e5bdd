import type { ChannelSpec, EngineQueue, JobStore } from '@trunkline/bus/engine';
import type { Timer } from '@trunkline/kernel';
import { JOB_LIMITS } from '@trunkline/job-store';
import type { ChannelConfig } from '../channel-config.js';
import type { RedisContext } from '../context.js';
import { hasPlainTraces } from './moves/plain-traces.js';
import { RedisQueueMoves } from './moves/queue-moves.js';
import type { JobPartition } from './job-partition.js';
import { RedisQueue } from './redis-queue.js';
import { jobTiming } from './timing.js';
import { TruncationCheck } from './truncation-check.js';
import { listJobs } from './listing.js';
import { QueuePartitions } from './queue-partitions.js';

type Condition = 'untouched' | 'drained';

/** The job store of a running engine. See docs/internals/job-store-redis.md. */
export class RedisJobStore implements JobStore {
  readonly moves: RedisQueueMoves;
  readonly #queues = new Map<string, RedisQueue>();
  readonly #truncations: TruncationCheck;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(private readonly context: RedisContext) {
    this.moves = new RedisQueueMoves(context, (channel) => this.find(channel));
    this.#truncations = new TruncationCheck(context);
    const { reads, writes, notifications, presence } = context;
    for (const listener of [notifications, presence]) listener.onReconnect(() => this.#check());
    for (const { client } of [reads, writes]) {
      // In a cluster, a node has disconnected or a slot has another master.
      for (const event of ['close', '-node', 'refresh']) client.on(event, () => this.#suspectLoss());
      client.on('close', () => this.#check()); // Waiting claims must report the outage.
      client.on('ready', () => {
        for (const queue of this.#queues.values()) queue.restore();
        this.#check();
      });
    }
  }

  async open(spec: ChannelSpec): Promise<EngineQueue | undefined> {
    const { channel } = spec;
    const config = await this.#configOf(channel);
    if (config !== undefined) return await this.#ownedQueue(channel, config);
    if (!this.moves.takesQueues || (await hasPlainTraces(this.context, spec))) return await this.find(channel);
    return await this.#ownedQueue(channel, await this.context.channels.ensureStored(spec));
  }

  async find(channel: string): Promise<EngineQueue | undefined> {
    return await this.#ownedQueue(channel, await this.#configOf(channel));
  }

  async disown(channel: string): Promise<boolean> {
    const { channels } = this.context;
    const config = await channels.refresh(channel);
    if (config?.isStored !== true) return true;
    if (config.isMoved) return false;
    if (!(await disownPartitions(this.#queueOf(channel, config).partitions, 'untouched'))) return false;
    await channels.disown(channel);
    return true;
  }

  async disownDrained(channel: string): Promise<'workers' | 'jobs' | undefined> {
    const { channels } = this.context;
    const config = await channels.refresh(channel);
    if (config?.isStored !== true) return undefined;
    if (config.isMoved && !(await this.moves.prepareToLeave(channel))) return 'jobs';
    const queue = this.#queueOf(channel, config);
    if (!(await disownPartitions(queue.partitions, 'drained')))
      return (await queue.stats()).workers > 0 ? 'workers' : 'jobs';
    await channels.disown(channel);
    return undefined;
  }

  async skipBacklog(channel: string): Promise<number | undefined> {
    const config = await this.context.channels.refresh(channel);
    if (config?.isStored !== true) return undefined;
    return config.isMoved ? 0 : await skipBacklog(this.#queueOf(channel, config).partitions);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await Promise.all([...this.#queues.values()].map((queue) => queue.close()));
  }

  /** A plain channel may have been moved since its settings were cached. */
  async #configOf(channel: string): Promise<ChannelConfig | undefined> {
    const known = this.context.channels.known(channel);
    return known?.isStored === true ? known : await this.context.channels.refresh(channel);
  }

  /** The partitions decide, because the channel's settings are in another hash slot and may be out of date. */
  async #ownedQueue(channel: string, config: ChannelConfig | undefined): Promise<EngineQueue | undefined> {
    if (config?.isStored !== true) return undefined;
    if (config.isMoved) await this.moves.takePartitions(channel, config.partitions);
    const queue = this.#queueOf(channel, config);
    const replies = await Promise.all(
      queue.partitions.all.map((partition) => partition.requestIfOwned('configure', [])),
    );
    if (!replies.includes(undefined)) return queue;
    // It was disowned, and may have been moved back since.
    const current = await this.context.channels.refresh(channel);
    return !config.isMoved && current?.isMoved === true ? await this.#ownedQueue(channel, current) : undefined;
  }

  #queueOf(channel: string, config: ChannelConfig): RedisQueue {
    const queue = this.#queues.getOrInsertComputed(
      channel,
      () => new RedisQueue(new QueuePartitions(this.context, channel, config), () => this.#isClosed),
    );
    if (this.#timer === undefined) this.#scheduleCheck();
    return queue;
  }

  #scheduleCheck(): void {
    if (this.#isClosed) return;
    const { settings } = this.context;
    this.#timer = settings.clock.after(jobTiming(settings).checkMs, () => {
      for (const queue of this.#queues.values()) queue.check({ isPeriodic: true });
      this.#truncations.run();
      this.#scheduleCheck();
    });
  }

  #check(): void {
    if (this.#isClosed) return;
    this.#truncations.run();
    for (const queue of this.#queues.values()) queue.check();
  }

  /** Redis may have restarted or failed over. The next check finds out what it has lost. */
  #suspectLoss(): void {
    this.#truncations.suspectLoss();
    for (const queue of this.#queues.values()) queue.suspectLoss();
  }
}

/** Makes all partitions plain if each meets the condition, and otherwise none. */
async function disownPartitions({ all, context }: QueuePartitions, condition: Condition): Promise<boolean> {
  const checks = await Promise.all(all.map((partition) => request(partition, condition, 'check')));
  // An interrupted call leaves some partitions plain.
  const plain = all.filter((_, at) => checks[at] === undefined);
  if (!checks.includes(false)) {
    // Partition 0 is last, because the states of its tracked jobs cannot be restored.
    for (const partition of all.filter((_, at) => checks[at] === true).toReversed()) {
      const outputs = condition === 'drained' ? await outputKeys(partition) : [];
      if ((await request(partition, condition, 'apply')) === false) break;
      plain.push(partition);
      for (const keys of outputs) await context.reads.command('unlink', keys);
    }
  }
  if (plain.length === all.length) return true;
  // Without their state, these partitions are indexed again from their group's position.
  for (const { jobKeys } of plain) await context.reads.command('del', [jobKeys.state, jobKeys.records]);
  return false;
}

/** Resolves with undefined if the partition is plain already. */
async function request(
  partition: JobPartition,
  condition: Condition,
  step: 'check' | 'apply',
): Promise<boolean | undefined> {
  const reply = await partition.requestIfOwned('disown', [Number(step === 'check'), Number(condition === 'drained')]);
  return reply && reply.integer() === 1;
}

/** The keys that may hold the output of its jobs, in pages. */
async function outputKeys(partition: JobPartition): Promise<string[][]> {
  const pages: string[][] = [];
  for (let after: number | undefined; ;) {
    const { jobs, hasMore } = await listJobs(partition, { order: 'oldest', after, limit: JOB_LIMITS.pageSizeMax });
    if (jobs.length > 0) pages.push(jobs.map(({ offset }) => `${partition.keys.base}:jobs:output:${offset + 1}`));
    if (!hasMore) return pages;
    after = jobs.at(-1)!.offset;
  }
}

/** See `JobStore.skipBacklog`. */
async function skipBacklog(partitions: QueuePartitions): Promise<number> {
  let total = 0;
  /** Resolves with the last seq of the backlog, or with undefined if it is too late to skip it. */
  const run = async (partition: JobPartition, args: readonly number[]): Promise<number | undefined> => {
    for (;;) {
      const reader = await partition.request('skip_backlog', args);
      reader.count();
      const [count, isPossible, last] = [reader.integer(), reader.integer() === 1, reader.integer()];
      if (count === 0) return isPossible ? last : undefined;
      total += count;
      partitions.freed(partition, count);
    }
  };
  const ends = await Promise.all(partitions.all.map((partition) => run(partition, [])));
  // This skips nothing, but keeps a later start from skipping the jobs that are sent from now on.
  if (ends.includes(undefined)) await run(partitions.first, [0]);
  else await Promise.all(ends.map((last, at) => run(partitions.all[at]!, [last!])));
  return total;
}
