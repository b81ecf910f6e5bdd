import { type BusEngine, TrunklineError } from '@trunkline/bus/engine';
import { channelFor, sleep } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';

/** How long the other imports wait for one that has crashed. */
const LEASE_MS = 60_000;
/** A batch starts only this soon after a renewal, which leaves it the default delivery timeout. */
const USABLE_MS = 30_000;
const RENEW_MS = 2_000;
const POLL_MS = 100;

/** Lets one import at a time write to a queue, in all processes. It is a concurrency limit of 1. */
export class ImportLock {
  readonly #holderId = nodeRandom.uuid();
  readonly #released = new AbortController();
  #sequence = 0;
  #usableUntilMs = 0;
  #isDenied = false;

  constructor(
    private readonly engine: BusEngine,
    private readonly queue: string,
  ) {}

  /** Waits for as long as another import is running. With `onDenied`, a login that may not lock continues without it. */
  async acquire(signal: AbortSignal, onDenied?: (problem: string) => void): Promise<void> {
    try {
      while ((await this.#update(0, 1)) === 0) {
        await sleep(nodeClock, POLL_MS, signal);
        signal.throwIfAborted();
      }
    } catch (cause) {
      if (!(cause instanceof TrunklineError) || cause.code !== 'ENGINE_REFUSED') throw cause;
      const problem = `cannot lock out other imports, which takes Read on the group ${this.queue}.tl-imports: ${cause.message}`;
      if (onDenied === undefined) throw new TrunklineError('ENGINE_REFUSED', problem, { cause });
      this.#isDenied = true;
      return onDenied(problem);
    }
    void this.#keepRenewing();
  }

  check(): void {
    if (this.#isDenied || nodeClock.monotonicMs() < this.#usableUntilMs) return;
    const detail = `${this.queue}: the import could not renew its lock for ${USABLE_MS} ms; repeat it to continue`;
    throw new TrunklineError('ENGINE_UNAVAILABLE', detail);
  }

  /** Never rejects, because the lease ends by itself. */
  async release(): Promise<void> {
    this.#released.abort();
    if (this.#usableUntilMs > 0) await this.#update(0, 0).catch(() => {});
  }

  async #keepRenewing(): Promise<void> {
    const { signal } = this.#released;
    for (;;) {
      await sleep(nodeClock, RENEW_MS, signal);
      // The engine would accept a late renewal even if another import had the lock by then.
      if (signal.aborted || nodeClock.monotonicMs() >= this.#usableUntilMs) return;
      await this.#update(1, 0).catch(() => {}); // `check` reports a lasting failure.
    }
  }

  async #update(inUse: number, wanted: number): Promise<number> {
    const { permits } = this.engine.capabilities;
    if (permits === undefined)
      throw new TrunklineError(
        'UNSUPPORTED',
        `an import needs global concurrency limits, which the ${this.engine.name} engine lacks`,
      );
    const sentMs = nodeClock.monotonicMs();
    const holder = { holderId: this.#holderId, sequence: this.#sequence++, inUse, wanted };
    const group = channelFor(this.queue, 'imports');
    const granted = await permits.update({ group, limit: 1, leaseMs: LEASE_MS, ...holder });
    if (inUse + granted > 0) this.#usableUntilMs = sentMs + USABLE_MS;
    return granted;
  }
}
