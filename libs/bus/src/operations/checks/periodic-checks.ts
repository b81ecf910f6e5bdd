import type { Clock, Timer } from '@trunkline/kernel';

/** It must not reject. */
type Check = () => Promise<void>;

/** Runs checks together, so that their requests can be batched and an idle process has one timer for all of them. */
export class PeriodicChecks {
  readonly #checks = new Set<Check>();
  /** The checks that have not run yet. */
  readonly #added = new Set<Check>();
  readonly #running = new Set<Check>();
  #firstTimer: Timer | undefined;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly firstMs: number,
    private readonly intervalMs: number,
  ) {}

  /** Runs a check within `firstMs`, and then with the others. Returns a function that removes it. */
  add(check: Check): () => void {
    this.#checks.add(check);
    this.#added.add(check);
    this.#firstTimer ??= this.clock.after(this.firstMs, () => {
      this.#firstTimer = undefined;
      void this.#run([...this.#added]);
    });
    return () => this.#remove(check);
  }

  #remove(check: Check): void {
    this.#checks.delete(check);
    this.#added.delete(check);
    if (this.#checks.size > 0) return;
    this.#firstTimer?.cancel();
    this.#timer?.cancel();
    this.#firstTimer = this.#timer = undefined;
  }

  async #run(checks: readonly Check[]): Promise<void> {
    this.#added.clear();
    const due = checks.filter((check) => !this.#running.has(check));
    for (const check of due) this.#running.add(check);
    await Promise.all(due.map((check) => check().then(() => this.#running.delete(check))));
    if (this.#checks.size === 0) return;
    this.#timer ??= this.clock.after(this.intervalMs, () => {
      this.#timer = undefined;
      void this.#run([...this.#checks]);
    });
  }
}
