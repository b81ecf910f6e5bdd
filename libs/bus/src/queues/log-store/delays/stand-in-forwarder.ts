import type { Timer } from '@trunkline/kernel';
import type { GroupMembers } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { forwarderSubscription } from './delay-log.js';
import { type DelayDependencies, DelaySubscription, POLL_MS } from './delay-subscription.js';

/** A current worker joins within one poll of the log's creation, so this many checks in a row rule that out. */
const UNATTENDED_CHECKS = 3;

/**
 * Lets a sender forward a queue's delay log while nobody else does: no worker is running, or only workers of the first
 * release, which do not know that log. Its jobs would otherwise outlast the log's retention. Beside a current worker
 * the sender is in no group, so it cannot delay other jobs by freezing or crashing.
 */
export class StandInForwarder {
  #subscription: DelaySubscription | undefined;
  #unattendedChecks = 0;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly deps: DelayDependencies,
    private readonly members: GroupMembers,
    private readonly log: string,
  ) {
    this.#checkAfter(0);
  }

  async close(deadlineMs: number): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#subscription?.close(deadlineMs);
  }

  #checkAfter(delayMs: number): void {
    if (this.#isClosed) return;
    this.#timer = this.deps.clock.after(delayMs, () => {
      this.#check().then(
        () => this.#checkAfter(POLL_MS),
        (reason: unknown) => {
          // A sender needs no rights on the groups. Without them it never stands in.
          const mayRecover = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').retriable;
          if (mayRecover || this.#subscription !== undefined) this.#checkAfter(POLL_MS);
        },
      );
    });
  }

  async #check(): Promise<void> {
    const { log, members } = this;
    const forwarders = await members.count(log, forwarderSubscription(log).mode.group);
    const subscription = this.#subscription;
    if (subscription !== undefined) {
      if (forwarders <= 1) return;
      this.#subscription = undefined;
      return await subscription.close(POLL_MS);
    }
    this.#unattendedChecks = forwarders === 0 ? this.#unattendedChecks + 1 : 0;
    if (this.#unattendedChecks < UNATTENDED_CHECKS || this.#isClosed) return;
    this.#unattendedChecks = 0;
    this.deps.logger.info(`no worker forwards ${log}, so this sender does until one starts`);
    this.#subscription = new DelaySubscription(this.deps, log);
    this.#subscription.joinNow();
  }
}
