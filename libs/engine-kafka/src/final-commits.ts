import { type SubscriptionOptions, waitAtMost } from '@trunkline/bus/engine';
import type { GroupMember } from '@trunkline/client';
import type { Clock } from '@trunkline/kernel';

/** The commits of finished messages in partitions that a member releases. */
export class FinalCommits {
  readonly #pending = new Set<Promise<void>>();

  constructor(private readonly clock: Clock) {}

  add(commit: Promise<void>): void {
    this.#pending.add(commit);
    commit.finally(() => this.#pending.delete(commit)).catch(() => {});
  }

  /** Closes the member. `leaveMs` starts when `awaitAcks` has waited for the commits. */
  async close(member: GroupMember, leaveMs: number, awaitAcks: SubscriptionOptions['awaitAcks']): Promise<void> {
    const closed = member.close(Infinity);
    if (await waitAtMost(this.clock, 0, closed)) return; // The commits start within this tick.
    const results = Promise.allSettled(this.#pending);
    if (this.#pending.size > 0)
      await awaitAcks?.(results.then((all) => all.every(({ status }) => status === 'fulfilled')));
    const hasGivenUp = awaitAcks !== undefined && this.#pending.size > 0;
    if (hasGivenUp || !(await waitAtMost(this.clock, leaveMs, closed))) member.abandon();
    await closed;
  }
}
