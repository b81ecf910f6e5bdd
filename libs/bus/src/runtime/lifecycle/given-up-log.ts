import type { BusContext } from '../../core/context.js';

const LOG_INTERVAL_MS = 1_000;

/** Logs what a shutdown gives up, at most once a second, because a caller may start further work after each failure. */
export class GivenUpLog {
  readonly #names = new Set<string>();
  #count = 0;
  #loggedMs = -Infinity;

  /** `fields` are the names under which the count and the names are logged. */
  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'logger'>,
    private readonly message: string,
    private readonly fields: readonly [count: string, names: string],
  ) {}

  add(count: number, names: readonly string[]): void {
    this.#count += count;
    for (const name of names) this.#names.add(name);
    if (this.deps.clock.monotonicMs() - this.#loggedMs >= LOG_INTERVAL_MS) this.flush();
  }

  flush(): void {
    if (this.#count === 0) return;
    const [count, names] = this.fields;
    this.deps.logger.warn(this.message, { [count]: this.#count, [names]: [...this.#names].join(', ') });
    this.#loggedMs = this.deps.clock.monotonicMs();
    this.#count = 0;
    this.#names.clear();
  }
}
