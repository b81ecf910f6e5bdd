import { type Clock, soon } from '@trunkline/kernel';

/** How many microtasks the window can be extended by while chained promises keep adding records. */
const HOPS_MAX = 8;

/** Groups the records sent until the current microtasks have run. The clocks are read once per window. */
export class BatchingWindow {
  /** The monotonic time at which the window opened. */
  nowMs = 0;
  #wallMs = -1;
  #isOpen = false;
  #added = 0;
  #addedBefore = -1;
  #hopsLeft = 0;
  readonly #hop = (): void => this.#end();

  constructor(
    private readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>,
    private readonly ended: () => void,
  ) {}

  /** The wall-clock time, read lazily because handling a response does not need it. */
  get wallMs(): number {
    if (this.#wallMs < 0) this.#wallMs = this.clock.nowMs();
    return this.#wallMs;
  }

  open(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    this.nowMs = this.clock.monotonicMs();
    this.#wallMs = -1;
    this.#hopsLeft = HOPS_MAX;
    this.#addedBefore = -1;
    soon(this.#hop);
  }

  /** Records that a record was added. */
  grow(): void {
    this.#added += 1;
  }

  /** Closes the window, unless records were added since the last microtask. */
  #end(): void {
    if (this.#hopsLeft > 0 && this.#added !== this.#addedBefore) {
      this.#hopsLeft -= 1;
      this.#addedBefore = this.#added;
      soon(this.#hop);
      return;
    }
    this.#isOpen = false;
    this.ended();
  }
}
