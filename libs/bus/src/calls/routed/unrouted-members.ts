import { type Clock, respondersGroup } from '@trunkline/kernel';
import type { CallRouting } from '../../core/engine.js';

/** How long a positive result is trusted. A request that it sends to the channel is served by any later responder too. */
const TRUSTED_MS = 500;

/** Finds out whether a call has responders that read only its channel: earlier releases, and other languages. */
export class UnroutedMembers {
  /** When one was last seen, on the monotonic clock. */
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

  /** Resolves with undefined if the lookup fails, which does not prove that there are none. */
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
