import { TrunklineError } from '@trunkline/bus/engine';
import type { Argument } from '../../connection/connection.js';
import type { RedisContext } from '../../context.js';
import { leasingGroupError } from '../../errors.js';
import { listMembers } from '../../group/member-list.js';
import { leasingKeys } from '../../keys.js';
import type { Script } from '../../script.js';
import { PURGE_JOBS } from './purge.js';
import { SHARING, START_LEASING, STOP_LEASING } from './scripts.js';

/**
 * Decides whether a group leases jobs or owns partitions, and moves it between the two. Each partition records its own
 * sharing, and its scripts admit only members of that kind. A group leases if any of its partitions does, so workers
 * complete an interrupted migration.
 */
export class GroupSharing {
  private constructor(
    private readonly context: RedisContext,
    private readonly channels: readonly string[],
    private readonly group: string,
    private readonly partitions: readonly (readonly string[])[],
  ) {}

  static async of(context: RedisContext, channels: readonly string[], group: string): Promise<GroupSharing> {
    const partitions: (readonly string[])[] = [];
    for (const channel of channels.toSorted()) {
      const config = await context.channels.find(channel);
      for (let partition = 0; partition < config.partitions; partition++)
        partitions.push(leasingKeys(context.keys.partition(channel, partition), group).all);
    }
    return new GroupSharing(context, channels, group, partitions);
  }

  /** Creates a missing group with leases. Returns false if the group owns partitions. */
  async joinLeasing(
    from: 'earliest' | 'latest',
    noPosition?: (channel: string, partition: number) => void,
  ): Promise<boolean> {
    const found = await this.#runOnAll(SHARING);
    if (!found.includes('leases')) {
      if (found.includes('partitions')) return false;
      // The first partition decides between members of both kinds that start together.
      const first = await this.context.reads.run(START_LEASING, this.partitions[0]!, [this.group, from, 0]);
      if (first !== 'leases') return false;
      for (const channel of this.channels) {
        const { partitions } = await this.context.channels.find(channel);
        for (let partition = 0; partition < partitions; partition++) noPosition?.(channel, partition);
      }
    }
    await this.#runOnAll(START_LEASING, from, 1);
    return true;
  }

  /** Throws `ENGINE_REFUSED` if the group leases. */
  async requirePartitions(): Promise<void> {
    if ((await this.#runOnAll(SHARING)).includes('leases')) throw leasingGroupError(this.group);
  }

  async migrateToLeases(): Promise<'migrated' | 'unchanged'> {
    if (!(await this.#runOnAll(SHARING)).includes('partitions')) return 'unchanged';
    await this.#requireNoMembers();
    if ((await this.#runOnAll(START_LEASING, 'earliest', 1)).includes('partitions'))
      throw this.#refusal('a worker still owns one of its partitions; stop all workers, then try again');
    return 'migrated';
  }

  async migrateToPartitions(): Promise<'migrated' | 'unchanged'> {
    if (!(await this.#runOnAll(SHARING)).includes('leases')) return 'unchanged';
    await this.#requireNoMembers();
    for (const isCheck of [1, 0]) {
      if ((await this.#runOnAll(STOP_LEASING, isCheck)).some((unfinished) => unfinished !== 0))
        throw this.#refusal('it has unfinished jobs; let its workers drain the queue, then try again');
    }
    return 'migrated';
  }

  /** Resolves with the number of discarded jobs. Partition owners must be stopped, because they have read ahead. */
  async purge(): Promise<number> {
    if ((await this.#runOnAll(SHARING)).includes('partitions')) await this.#requireNoMembers('purge');
    const counts = (await this.#runOnAll(PURGE_JOBS)) as readonly number[];
    if (counts.includes(-1)) throw this.#refusal('a worker still owns one of its partitions; try again', 'purge');
    return counts.reduce((sum, count) => sum + count, 0);
  }

  async #requireNoMembers(action = 'migrate'): Promise<void> {
    for (const channel of this.channels) {
      const { length } = await listMembers(this.context, channel, this.group);
      if (length > 0) throw this.#refusal(`it has ${length} running worker(s); stop them, then try again`, action);
    }
  }

  #refusal(reason: string, action = 'migrate'): TrunklineError {
    return new TrunklineError('ENGINE_REFUSED', `cannot ${action} group ${this.group}: ${reason}`);
  }

  #runOnAll(script: Script, ...args: readonly Argument[]): Promise<readonly unknown[]> {
    return Promise.all(this.partitions.map((keys) => this.context.reads.run(script, keys, [this.group, ...args])));
  }
}
