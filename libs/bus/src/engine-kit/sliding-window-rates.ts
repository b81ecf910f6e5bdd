import type { GlobalRate, RatePlace } from '../core/engine.js';

/** Texts whose rate is remembered; beyond it the one that was quiet longest begins anew. */
const NAMES_MAX = 10_000;

/** The times of the newest `count` places; the next one overwrites the oldest. */
interface Window {
  readonly timesMs: number[];
  at: number;
}

/** Which places of rates were taken, in the memory of this process. */
export class SlidingWindowRates {
  readonly #windows = new Map<string, Window>();

  /** Takes a place when fewer than `count` were taken in the last `perMs`. `nowMs` must never go back. */
  take({ group, name, count, perMs }: GlobalRate, nowMs: number): RatePlace {
    const id = `${group}/${count}/${perMs}/${name}`;
    const window = this.#windows.get(id) ?? { timesMs: [], at: 0 };
    const remainingMs = (): number => Math.max(0, (window.timesMs[window.at] ?? -Infinity) + perMs - nowMs);
    if (remainingMs() > 0) return { isTaken: false, nextMs: remainingMs() };
    window.timesMs[window.at] = nowMs;
    window.at = (window.at + 1) % count;
    this.#windows.delete(id);
    this.#windows.set(id, window);
    const [oldest] = this.#windows.keys();
    if (this.#windows.size > NAMES_MAX && oldest !== undefined) this.#windows.delete(oldest);
    return { isTaken: true, nextMs: remainingMs() };
  }
}
