import type { Clock, Timer } from '@trunkline/kernel';

const SINGLE_WARNINGS_MAX = 50;
const IDS_PER_WARNING_MAX = 100;
const FLUSH_MS = 1_000;
/** A burst ends after this long without a possible repeat. */
const QUIET_MS = 60_000;

/**
 * Combines the warnings about messages that may be running a second time. When a partition's owner is lost, any message
 * of its backlog may have started there, and a line for each would flood the log.
 */
export class PossibleRepeats {
  readonly #ids: string[] = [];
  #count = 0;
  #lastMs = -Infinity;
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly warn: (ids: readonly string[]) => void,
  ) {}

  /** Returns false for the first messages of a burst, which the caller logs one by one. */
  collect(id: string): boolean {
    const nowMs = this.clock.monotonicMs();
    this.#count = nowMs - this.#lastMs > QUIET_MS ? 1 : this.#count + 1;
    this.#lastMs = nowMs;
    if (this.#count <= SINGLE_WARNINGS_MAX) return false;
    this.#ids.push(id);
    if (this.#ids.length >= IDS_PER_WARNING_MAX) this.flush();
    else this.#timer ??= this.clock.after(FLUSH_MS, () => this.flush());
    return true;
  }

  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#ids.length > 0) this.warn(this.#ids.splice(0));
  }
}
