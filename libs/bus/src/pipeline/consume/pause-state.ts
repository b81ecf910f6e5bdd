/**
 * Why a consumer starts no messages:
 *
 * - `handler`: the application called `pause()` on the handler in this process.
 * - `group`: the handler's group is paused in all processes.
 * - `breaker`: the circuit breaker is open, or its probe is running.
 * - `slowed`: the handler threw `SlowDown`, and has no named limit.
 * - `held`: the application has not finished its start-up.
 */
export type PauseReason = 'handler' | 'group' | 'breaker' | 'slowed' | 'held';

/** The reasons for which a consumer is paused. They are independent, so it resumes only when the last one is cleared. */
export class PauseState {
  readonly #reasons = new Set<PauseReason>();

  constructor(private readonly onSet: () => void) {}

  get isPaused(): boolean {
    return this.#reasons.size > 0;
  }

  /** Whether the application or an operator has paused the consumer. */
  get isPausedByUser(): boolean {
    return this.has('handler') || this.has('group');
  }

  /** Whether only a `SlowDown` stops the consumer. Health shows that as a hold, because `resume` does not end it. */
  get isOnlySlowed(): boolean {
    return this.#reasons.size === 1 && this.has('slowed');
  }

  has(reason: PauseReason): boolean {
    return this.#reasons.has(reason);
  }

  set(reason: PauseReason, applies: boolean): void {
    if (applies) this.#reasons.add(reason);
    else this.#reasons.delete(reason);
    this.onSet();
  }
}
