import type { Clock } from '@trunkline/kernel';
import type { Channels } from '../core/channels.js';
import type { Contract } from '../core/contracts/contract.js';
import { TrunklineError } from '../core/errors/error.js';

/** Less is too short for another attempt. */
const MIN_RETRY_MS = 100;

/** The sends that wait for their channels to be created. They continue in the order of their calls. */
export class ChannelWaits {
  readonly #creations = new Set<Promise<void>>();
  /** By contract, when the first send began to wait for the current attempt. */
  readonly #sinceMs = new Map<string, number>();

  constructor(private readonly deps: { readonly channels: Channels; readonly clock: Clock }) {}

  /**
   * Calls `send` after `creating`. Sends share an attempt, and so its timeout. In an outage, one that joined it late
   * spends the rest of its own time on another attempt.
   */
  after(contract: Contract, creating: Promise<void>, send: () => Promise<unknown>): Promise<unknown> {
    const lateMs = this.#join(contract, creating);
    return creating.then(send, (reason: unknown) => {
      if (lateMs < MIN_RETRY_MS || !(reason instanceof TrunklineError) || reason.code !== 'ENGINE_UNAVAILABLE')
        throw reason;
      return this.#retry(contract, lateMs, reason, send);
    });
  }

  /** Resolves when the attempts that sends now wait for have ended. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#creations);
  }

  #retry(contract: Contract, withinMs: number, outage: Error, send: () => Promise<unknown>): Promise<unknown> {
    const creating = this.deps.channels.ready(contract);
    if (creating === undefined) return send();
    this.#join(contract, creating);
    return new Promise((resolve, reject) => {
      let hasExpired = false;
      const timer = this.deps.clock.after(withinMs, () => {
        hasExpired = true;
        reject(outage);
      });
      const cancel = (): void => timer.cancel();
      creating.then(cancel, cancel);
      creating.then(() => (hasExpired ? undefined : send())).then(resolve, reject);
    });
  }

  /** Returns how long other sends have been waiting for this attempt. */
  #join({ name }: Contract, creating: Promise<void>): number {
    const nowMs = this.deps.clock.monotonicMs();
    const sinceMs = this.#sinceMs.get(name);
    if (sinceMs === undefined) this.#sinceMs.set(name, nowMs);
    this.#creations.add(creating);
    const forget = (): void => {
      this.#creations.delete(creating);
      if (sinceMs === undefined) this.#sinceMs.delete(name);
    };
    creating.then(forget, forget);
    return nowMs - (sinceMs ?? nowMs);
  }
}
