import type { Clock, Timer } from '@trunkline/kernel';
import { withTimeout } from './with-timeout.js';

/** The longest delay of an admin request, whatever becomes of the backup. */
const PAUSE_MS_MAX = 1_000;
/** The rest of the pause is left for the cut. */
const DRAIN_MS_MAX = 600;
/** Other nodes may get their release later than this one. */
const LINGER_MS = 50;

/**
 * Delays the admin requests that enter a cluster through this node. A change of the metadata voids a backup's cut, so
 * applications that keep creating topics would otherwise prevent every backup. A cut is correct without the pause.
 */
export class AdminGate {
  readonly #running = new Set<Promise<unknown>>();
  readonly #waiting: (() => void)[] = [];
  #expiry: Timer | undefined;
  #linger: Timer | undefined;

  constructor(private readonly clock: Clock) {}

  /** Starts `request` synchronously, or when the current pause ends. */
  async run<T>(request: () => Promise<T>): Promise<T> {
    if (this.#expiry !== undefined) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const running = request();
    this.#running.add(running);
    return running.finally(() => this.#running.delete(running));
  }

  /** Starts a pause unless one is in progress, and waits briefly for the running requests. */
  async pause(): Promise<void> {
    this.#linger?.cancel();
    this.#linger = undefined;
    this.#expiry ??= this.clock.after(PAUSE_MS_MAX, () => this.#resume());
    // A slow request may not change anything, so the cut is still attempted.
    await withTimeout(this.clock, DRAIN_MS_MAX, Promise.allSettled(this.#running)).catch(() => {});
  }

  resumeSoon(): void {
    if (this.#expiry !== undefined) this.#linger ??= this.clock.after(LINGER_MS, () => this.#resume());
  }

  #resume(): void {
    this.#expiry?.cancel();
    this.#linger?.cancel();
    this.#expiry = this.#linger = undefined;
    for (const start of this.#waiting.splice(0)) start();
  }
}
