import type { EngineQueue } from '../../../core/port/job-store.js';
import type { RevokedRun } from '../../../pipeline/send/erased-runs.js';

/**
 * A store revokes a lease without a reason. It keeps a cancelled job or its replacement under the id, but nothing of an
 * erased one, so a lookup tells them apart.
 */
export class RevokedTenantRun implements RevokedRun {
  #isErased = false;
  /** The sends that wait together share one lookup, and so keep their order. */
  #lookup: Promise<boolean> | undefined;

  constructor(
    private readonly stored: Pick<EngineQueue, 'lookup'>,
    readonly queue: string,
    readonly id: string,
    readonly tenant: string,
  ) {
    // By the time of a send, a new job may have taken the id. If this lookup fails, the send repeats it.
    this.isErased().catch(() => {});
  }

  isErased(): Promise<boolean> {
    if (this.#isErased) return Promise.resolve(true);
    return (this.#lookup ??= this.#lookUp().finally(() => (this.#lookup = undefined)));
  }

  async #lookUp(): Promise<boolean> {
    // Another tenant's job that has waited for the id takes it in the erasure.
    this.#isErased = (await this.stored.lookup(this.id))?.tenant !== this.tenant;
    return this.#isErased;
  }
}
