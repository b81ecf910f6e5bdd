import type { Clock } from '@trunkline/kernel';
import { Durations, Outcomes } from './metrics.js';

/** The outcomes of a contract's sends or attempts, in total and for each declared kind of job or event. */
export class OutcomesByKind {
  readonly total: Outcomes;
  /** They add up to the total, and the empty name stands for no kind. A contract without kinds leaves this empty. */
  readonly kinds = new Map<string, Outcomes>();

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.total = new Outcomes(clock);
  }

  /** Records an operation that ends now. `reason` is its error. */
  add(kind: string, startedMs: number, reason?: unknown): void {
    if (kind !== '' || this.kinds.size > 0) this.#of(kind).add(startedMs, reason);
    this.total.add(startedMs, reason);
  }

  /** Starts a kind at 0. A series that only appears with its first message hides that message from a rate. */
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
