import { type SubscriptionOptions, waitAtMost } from '@trunkline/bus/engine';
import type { Cluster, GroupMember } from '@trunkline/kafka-client';

/** The commits of finished messages in partitions that a member releases. */
export class FinalCommits {
  readonly #pending = new Set<Promise<void>>();

  constructor(private readonly cluster: Cluster) {}

  /** Makes `close` wait for a commit, unless its topic is deleted. Such a commit cannot succeed, and is not needed. */
  add(topic: string, commit: Promise<void>): void {
    if (!this.cluster.image.topics.has(topic)) return;
    const ended = new Promise<void>((resolve, reject) => {
      const stopWatching = this.cluster.onImage(({ topics }) => {
        if (!topics.has(topic)) resolve();
      });
      commit.finally(stopWatching).then(resolve, reject);
    });
    this.#pending.add(ended);
    ended.finally(() => this.#pending.delete(ended)).catch(() => {});
  }

  /**
   * Closes a group member. First `awaitAcks` waits for the final commits, and then the member has `leaveMs` to leave.
   */
  async close(member: GroupMember, leaveMs: number, awaitAcks: SubscriptionOptions['awaitAcks']): Promise<void> {
    const { clock } = this.cluster.ports;
    const closed = member.close(Infinity);
    if (await waitAtMost(clock, 0, closed)) return; // The commits start within this tick.
    const results = Promise.allSettled(this.#pending);
    if (this.#pending.size > 0)
      await awaitAcks?.(results.then((all) => all.every(({ status }) => status === 'fulfilled')));
    const hasGivenUp = awaitAcks !== undefined && this.#pending.size > 0;
    if (hasGivenUp || !(await waitAtMost(clock, leaveMs, closed))) member.abandon();
    await closed;
  }
}
