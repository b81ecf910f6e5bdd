import type { Timer } from '@trunkline/kernel';
import type { Failures } from './engine.js';
import { TrunklineError } from './error.js';

/**
 * What the bus rejects a delivery with when it names the pause before the next one. An engine waits that long, then
 * delivers the message again with `attempt` one higher; messages with other keys go on meanwhile.
 *
 * Any other rejection gets the engine's own pause.
 */
export class RedeliverAfter extends Error {
  /** What the next delivery of the message gets as its `memory`. */
  readonly memory: unknown;
  /** See {@link RedeliverOptions.failures}. */
  readonly failures: Failures | undefined;
  /** See {@link RedeliverOptions.until}. */
  readonly until: RedeliverOptions['until'];

  constructor(
    readonly delayMs: number,
    options?: RedeliverOptions,
  ) {
    super(`again in ${delayMs} ms`, options);
    this.name = 'RedeliverAfter';
    this.memory = options?.memory;
    this.failures = options?.failures;
    this.until = options?.until;
  }
}

export interface RedeliverOptions extends ErrorOptions {
  readonly memory?: unknown;
  /** What its next delivery gets as `failures`, in another process too where the engine can. Missing: the same as this one. */
  readonly failures?: Failures;
  /**
   * Waits for something else than time: calls `again` once, and not inside this call. `delayMs` is then a guess, and
   * `attempt` stays as it is. What it answers is cancelled when the message goes to another process.
   */
  readonly until?: (again: () => void) => Timer;
}

/**
 * What an engine rejects `publish` with when it knows which of the messages failed: those whose index is a key of
 * `failed`. It is answerable for all the others. Any other rejection stands for all of them.
 */
export class PublishFailed extends TrunklineError {
  constructor(readonly failed: ReadonlyMap<number, TrunklineError>) {
    const first = failed.values().next().value;
    super(first?.code ?? 'ENGINE_UNAVAILABLE', `${failed.size} messages failed, the first: ${first?.detail ?? ''}`, {
      cause: first,
    });
    this.name = 'PublishFailed';
  }
}
