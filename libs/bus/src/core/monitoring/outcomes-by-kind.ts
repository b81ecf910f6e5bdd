import type { Clock } from '@trunkline/kernel';
import { Durations, Outcomes } from './metrics.js';

/** The outcomes of a contract's sends or attempts, in total and for each declared kind of job or event. */
export class OutcomesByKind {
  readonly total: Outcomes;
  /**
   * The outcomes of each kind, which add up to `total`. The key `''` holds the messages without a kind. The map stays
   * empty for a contract without kinds.
   */
  readonly kinds = new Map<string, Outcomes>();

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.total = new Outcomes(clock);
  }

  /** Records a send or an attempt that ends now. `reason` is its error, if it has failed. */
  add(kind: string, startedMs: number, reason?: unknown): void {
    if (kind !== '' || this.kinds.size > 0) this.#of(kind).add(startedMs, reason);
    this.total.add(startedMs, reason);
  }

  /**
   * Creates a kind's counters at 0 before its first message. If a series first appeared with the value 1, Prometheus's
   * `rate()` would miss that message.
   */
  declare(kind: string): void {
    if (kind !== '') this.#of(kind);
  }

  #of(kind: string): Outcomes {
    if (this.kinds.size === 0) this.kinds.set('', copyOf(this.total));
    let outcomes = this.kinds.get(kind);
    if (outcomes === undefined) this.kinds.set(kind, (outcomes = new Outcomes(this.clock)));
    return outcomes;
  }
}

function copyOf({ clock, succeeded, failed }: Outcomes): Outcomes {
  const copy = new Outcomes(clock);
  copy.succeeded.assign(succeeded);
  for (const [type, durations] of failed) copy.failed.set(type, new Durations().assign(durations));
  return copy;
}
