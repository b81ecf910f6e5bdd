import type { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import type { Delivery } from '../../../core/engine.js';
import type { BreakerState } from '../../../core/monitoring/health.js';
import { kindInHeaders } from '../../../core/contracts/job-kinds.js';
import type { BreakerPolicy } from './breaker-policy.js';
import { type BreakerDependencies, CircuitBreaker } from './circuit-breaker.js';

export interface KindBreakerDependencies extends Omit<BreakerDependencies, 'setPaused'> {
  /**
   * Receives the kinds whose jobs must not be claimed. `areAll` is true if that leaves no kind, so that the whole
   * consumer pauses.
   */
  readonly setPaused: (kinds: ReadonlySet<string>, areAll: boolean) => void;
}

/** The circuit breakers of a consumer, one for each kind of job. A consumer without kinds has the kind `''`. */
export class KindBreakers {
  readonly #byKind = new Map<string, CircuitBreaker>();
  readonly #paused = new Set<string>();
  #first: CircuitBreaker | undefined;

  constructor(
    private readonly policy: BreakerPolicy,
    private readonly deps: KindBreakerDependencies,
  ) {}

  /** The worst state among the kinds' breakers: `open`, then `half-open`, then `closed`. */
  get state(): BreakerState {
    const states = [...this.#byKind.values()].map(({ state }) => state);
    return (['open', 'half-open'] as const).find((state) => states.includes(state)) ?? 'closed';
  }

  get problems(): (string | undefined)[] {
    return Array.from(this.#byKind, ([kind, { problem }]) =>
      kind && problem ? `kind "${kind}": ${problem}` : problem,
    );
  }

  /** Returns the breaker of a kind, which it creates if necessary. */
  ofKind(kind: string): CircuitBreaker {
    const existing = this.#byKind.get(kind);
    if (existing !== undefined) return existing;
    const breaker = new CircuitBreaker(this.policy, {
      ...this.deps,
      handlerName: kind === '' ? this.deps.handlerName : `${this.deps.handlerName}, kind "${kind}"`,
      setPaused: (isPaused) => this.#setPaused(kind, isPaused),
    });
    this.#byKind.set(kind, breaker);
    this.#first ??= breaker;
    if (this.#paused.size > 0) this.#setPaused(kind, false);
    return breaker;
  }

  admit(delivery: Delivery): RedeliverAfter | undefined {
    return this.#of(delivery).admit(delivery);
  }

  succeeded(delivery: Delivery): void {
    this.#of(delivery).succeeded(delivery);
  }

  failed(delivery: Delivery, reason: unknown, isLastAttempt: boolean): number | undefined {
    return this.#of(delivery).failed(delivery, reason, isLastAttempt);
  }

  end(delivery: Delivery): void {
    this.#of(delivery).end(delivery);
  }

  close(): void {
    for (const breaker of this.#byKind.values()) breaker.close();
  }

  #of({ headers }: Delivery): CircuitBreaker {
    return (this.#byKind.size > 1 ? this.#byKind.get(kindInHeaders(headers)) : undefined) ?? this.#first!;
  }

  #setPaused(kind: string, isPaused: boolean): void {
    if (isPaused) this.#paused.add(kind);
    else this.#paused.delete(kind);
    this.deps.setPaused(this.#paused, this.#paused.size === this.#byKind.size);
  }
}
