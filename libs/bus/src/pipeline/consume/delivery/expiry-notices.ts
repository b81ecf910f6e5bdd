import { channelFor, queueOfWorkers } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { ChannelSpec, Delivery } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { type DeadLetterDependencies, DeadLetterWriter } from './dead-letter-writer.js';

/** How long a missing channel is not looked up again, so that a backlog of expired jobs costs few requests. */
const RECHECK_MS = 1_000;

export function expirySpec(queue: string): ChannelSpec {
  return { channel: channelFor(queue, 'expired'), partitions: 1 };
}

/**
 * Notifies failure hooks of expired jobs. An expired job has no dead letter, so it is written to `<group>.expired`
 * instead. Only a hook creates that channel, and nothing is written for a queue without a hook.
 */
export class ExpiryNotices {
  readonly #writer: DeadLetterWriter;
  #exists: Promise<boolean> | undefined;
  #recheckAtMs = Infinity;

  constructor(
    private readonly deps: DeadLetterDependencies & Pick<BusContext, 'engine' | 'clock'>,
    group: string,
  ) {
    this.#writer = new DeadLetterWriter(deps, group, expirySpec(queueOfWorkers(group)!));
  }

  async write(delivery: Delivery): Promise<void> {
    const { channels, clock } = this.deps;
    if (!channels.isReady(this.#writer.channel)) {
      if (this.#exists === undefined || clock.monotonicMs() >= this.#recheckAtMs) this.#exists = this.#lookUp();
      if (!(await this.#exists)) return;
    }
    const nowMs = clock.nowMs();
    const { count = 0, firstMs = nowMs } = delivery.failures ?? {};
    await this.#writer.write(delivery, {
      reason: 'expired',
      attempts: count,
      firstFailedMs: firstMs,
      lastFailedMs: nowMs,
    });
  }

  async #lookUp(): Promise<boolean> {
    const { engine, clock } = this.deps;
    this.#recheckAtMs = Infinity;
    try {
      return await engine.capabilities.hasChannel(this.#writer.channel);
    } catch (reason) {
      // A service without failure hooks may have no permission for the channel, so a denial counts as a missing
      // channel.
      if (reason instanceof TrunklineError && reason.code === 'ENGINE_REFUSED') return false;
      throw reason;
    } finally {
      this.#recheckAtMs = clock.monotonicMs() + RECHECK_MS;
    }
  }
}
