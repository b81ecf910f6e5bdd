import { type Clock, respondersGroup } from '@trunkline/kernel';
import type { CallRouting } from '../../core/engine.js';

/**
 * How long the result of a lookup is reused. A stale positive result is harmless: it sends a request to the call's
 * channel, which responders with a router read too.
 */
const TRUSTED_MS = 500;

/**
 * Finds out whether a call has responders that read only its channel and do not attach to its router, such as those in
 * other languages.
 */
export class UnroutedMembers {
  /** When a lookup last found such a responder, on the monotonic clock. */
  seenAtMs = -Infinity;
  #checkedAtMs = -Infinity;
  #checking: Promise<boolean | undefined> | undefined;

  constructor(
    private readonly call: string,
    private readonly routing: CallRouting,
    private readonly clock: Clock,
  ) {}

  get wereJustSeen(): boolean {
    return this.clock.monotonicMs() - this.seenAtMs < TRUSTED_MS;
  }

  get wereJustChecked(): boolean {
    return this.clock.monotonicMs() - this.#checkedAtMs < TRUSTED_MS;
  }

  /**
   * Resolves with whether the call has responders that read only its channel, or with undefined if the lookup fails.
   * Concurrent calls share one lookup.
   */
  check(): Promise<boolean | undefined> {
    return (this.#checking ??= this.#check());
  }

  async #check(): Promise<boolean | undefined> {
    const count = await this.routing.unroutedMembers(this.call, respondersGroup(this.call)).catch(() => undefined);
    this.#checking = undefined;
    this.#checkedAtMs = this.clock.monotonicMs();
    if (count === undefined) return undefined;
    if (count > 0) this.seenAtMs = this.#checkedAtMs;
    return count > 0;
  }
}
