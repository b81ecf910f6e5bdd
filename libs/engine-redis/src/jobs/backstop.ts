import { randomInt } from 'node:crypto';
import type { Clock, Timer } from '@trunkline/kernel';

/** The delay is random, so that the first process to claim spares the others. */
const MIN_DELAY_MS = 250;
const MAX_DELAY_MS = 1_000;

/** Wakes the workers of a process if the worker that Redis chose does not claim, because it is blocked or has died. */
export class Backstop {
  readonly #kinds = new Set<string>();
  #timer: Timer | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly wake: (kinds: readonly string[]) => void,
  ) {}

  /** Another worker should claim these kinds. With `isComplete`, the earlier ones have been claimed. */
  expect(kinds: readonly string[], isComplete: boolean): void {
    if (isComplete) this.#kinds.clear();
    for (const kind of kinds) this.#kinds.add(kind);
    if (this.#kinds.size > 0) {
      this.#timer ??= this.clock.after(randomInt(MIN_DELAY_MS, MAX_DELAY_MS), () => this.#expire());
    } else {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
  }

  #expire(): void {
    const kinds = [...this.#kinds];
    this.expect([], true);
    this.wake(kinds);
  }
}
