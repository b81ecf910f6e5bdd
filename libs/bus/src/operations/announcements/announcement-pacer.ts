import { idleIntervalMs } from '../../pipeline/telemetry/telemetry-options.js';

/** A console averages its rates over this many announcements, so they reach zero before the announcements slow down. */
const REPEATS_BEFORE_IDLE = 3;
const MISSED_MAX = 3;
const SILENCE_MS_MIN = 10_000;
export const SILENCE_MS_MAX = 900_000;

/** How long after an announcement with this interval its process still counts as live. */
export function silenceLimitMs(intervalMs: number): number {
  return Math.min(Math.max(MISSED_MAX * intervalMs, SILENCE_MS_MIN), SILENCE_MS_MAX);
}

/**
 * Spaces out the announcements of a process while they do not change. Each stays complete and states its interval, so
 * readers of every release know how long to wait for the next.
 */
export class AnnouncementPacer {
  #content: string | undefined;
  #repeats = 0;
  #dueMs = -Infinity;

  constructor(private readonly intervalMs: number) {}

  /** Call it once per interval. Returns the interval to announce, or undefined to skip this announcement. */
  next(content: string, nowMs: number): number | undefined {
    this.#repeats = content === this.#content ? this.#repeats + 1 : 0;
    this.#content = content;
    if (this.#repeats < REPEATS_BEFORE_IDLE) return this.intervalMs;
    if (this.#repeats > REPEATS_BEFORE_IDLE && nowMs < this.#dueMs) return undefined;
    const idleMs = idleIntervalMs(this.intervalMs);
    // A timer may fire slightly early.
    this.#dueMs = nowMs + idleMs - this.intervalMs / 2;
    return idleMs;
  }

  /** Treats the next announcement as changed. */
  reset(): void {
    this.#content = undefined;
  }
}
