import { type DelayedMessages, type MoveStage, type QueueMoves, TrunklineError } from '@trunkline/bus/engine';
import { channelFor, workersGroup } from '@trunkline/kernel';
import { BatchedScript } from '../../connection/batched-script.js';
import type { RedisContext } from '../../context.js';
import { countLag, hasPosition } from '../../group-stats.js';
import { integerOf } from '../arguments.js';
import { jobKeys, leaseIndexKeys } from '../../keys.js';
import type { Script } from '../../script.js';
import { gatherDedupeIds } from './dedupe-ids.js';
import { readDelayed } from './delayed.js';
import { FINISH_MOVE, HOLD, RELEASE_HOLD, STAGES, TAKE_CHANNEL, TAKE_PARTITION } from './scripts.js';
import { checkSpace, discardState, missingSpace } from './space.js';

/** Moves plain channels into the job store. See docs/internals/job-store-redis.md. */
export class RedisQueueMoves implements QueueMoves {
  readonly #stages: BatchedScript;

  /** `find` is that of the store, which takes the partitions of a taken channel. */
  constructor(
    private readonly context: RedisContext,
    private readonly find: (channel: string) => Promise<unknown>,
  ) {
    this.#stages = new BatchedScript(context.reads, STAGES);
  }

  get takesQueues(): boolean {
    return this.context.settings.jobStore;
  }

  async stageOf(channel: string): Promise<MoveStage> {
    const stage = await this.#readStage(channel);
    const isNews = (stage === 'importing' || stage === 'stored') && !this.context.channels.known(channel)?.isStored;
    if (isNews) await this.find(channel);
    return stage;
  }

  obstacle(channel: string): Promise<string | undefined> {
    return missingSpace(this.context, channel);
  }

  checkSpace(channel: string): Promise<void> {
    return checkSpace(this.context, channel);
  }

  async hold(channel: string, holder: string, ms: number): Promise<boolean> {
    const { channels, keys, reads } = this.context;
    if ((await channels.refresh(channel))?.isCompact === true)
      throw new TrunklineError(
        'ENGINE_REFUSED',
        `${channel} is compacted, so it cannot become a queue; define it with topic()`,
      );
    const args = [holder, Math.max(1, integerOf(ms))];
    return (await reads.run(HOLD, [keys.config(channel), keys.hold(channel)], args)) === 1;
  }

  async release(channel: string, holder: string): Promise<void> {
    await this.context.reads.run(RELEASE_HOLD, [this.context.keys.hold(channel)], [holder]);
  }

  async take(channel: string, holder: string): Promise<boolean> {
    const { channels, keys } = this.context;
    const group = workersGroup(channel);
    if ((await channels.refresh(channel))?.isStored !== false) return false;
    const isRead = await hasPosition(this.context, channel, group);
    if (isRead && (await countLag(this.context, channel, group)) > 0) return false;
    await gatherDedupeIds(this.context, channel);
    const names = [keys.config(channel), keys.hold(channel), keys.members(channel, group)];
    if ((await this.#runDurably(TAKE_CHANNEL, names, [holder])) !== 1) return false;
    await this.find(channel);
    return true;
  }

  async finish(channel: string): Promise<void> {
    await this.#runDurably(FINISH_MOVE, [this.context.keys.config(channel)], []);
  }

  delayed(channel: string, count: number): Promise<DelayedMessages> {
    return readDelayed(this.context, channel, count);
  }

  async hasLeftovers(queues: readonly string[]): Promise<boolean> {
    const { channels, keys, reads } = this.context;
    const names: string[] = [];
    for (const queue of queues) {
      const config = channels.known(queue);
      if (config === undefined || config.isMoved) return true;
      names.push(keys.config(channelFor(queue, 'high')));
      for (let index = 0; index < config.partitions; index++) names.push(keys.partition(queue, index).due);
    }
    // On a sharded Redis, each of these keys has its own hash slot.
    reads.combineWrites();
    const counts = await Promise.all(names.map((name) => reads.command('exists', [name])));
    return counts.some((count) => count !== 0);
  }

  discardState(channel: string, quietMs: number): Promise<void> {
    return discardState(this.context, channel, quietMs);
  }

  /** Completes a `take`. Partitions that the store has already are left unchanged. */
  async takePartitions(channel: string, partitions: number): Promise<void> {
    const { keys, reads } = this.context;
    const group = workersGroup(channel);
    const args = [group, Number((await this.#readStage(channel)) === 'importing')];
    await Promise.all(
      Array.from({ length: partitions }, (_, index) => {
        const partition = keys.partition(channel, index);
        return reads.run(TAKE_PARTITION, [...leaseIndexKeys(partition, group), jobKeys(partition).state], args);
      }),
    );
  }

  /**
   * Prepares a moved queue for leaving the store. Resolves with false if jobs from before the move remain outside the store.
   * Otherwise it deletes the old state logs, which the log-based store would take as current.
   */
  async prepareToLeave(channel: string): Promise<boolean> {
    const { context } = this;
    if ((await this.#readStage(channel)) === 'importing') return false;
    const high = channelFor(channel, 'high');
    const delayed = await Promise.all([channel, high].map((name) => this.delayed(name, 1)));
    if (delayed.some(({ messages }) => messages.length > 0)) return false;
    const hasHigh = (await context.channels.lookup(high)) !== undefined;
    if (hasHigh && (await countLag(context, high, workersGroup(channel))) > 0) return false;
    await this.discardState(channel, 0);
    return true;
  }

  async #readStage(channel: string): Promise<MoveStage> {
    const key = this.context.keys.config(channel);
    const batched = await new Promise((onResult, onError) => this.#stages.add({ key, onResult, onError }));
    return (batched ?? ((await this.context.reads.run(STAGES, [key], [])) as readonly unknown[])[0]) as MoveStage;
  }

  async #runDurably(script: Script, keys: readonly string[], args: readonly string[]): Promise<unknown> {
    const { writes } = this.context;
    return await writes.durably(keys[0]!, () => writes.run(script, keys, args));
  }
}
