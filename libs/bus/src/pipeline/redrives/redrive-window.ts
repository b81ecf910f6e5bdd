import type { WaitingEvent } from './redrive-log.js';
import type { RedrivenEvent } from './redriven-event.js';

/** The events that a subscriber reads ahead. */
const WINDOW = { events: 1_000, bytes: 16_777_216 };
/** How many windows it holds at most, with the events that wait for a retry or for their key. */
const WINDOWS_MAX = 4;
const REFILL_BELOW = 0.5;

class Usage {
  events = 0;
  bytes = 0;

  add({ bytes }: WaitingEvent): void {
    this.events += 1;
    this.bytes += bytes;
  }

  get windows(): number {
    return Math.max(this.events / WINDOW.events, this.bytes / WINDOW.bytes);
  }
}

/**
 * Decides which redriven events one read adds to those in memory. A subscriber normally reads once half a window is
 * finished. A read that `skipsBlocked` does not count the events that cannot start, so a retry does not stop other keys.
 */
export class RedriveWindow {
  readonly #held = new Usage();
  readonly #counted = new Usage();
  /** The keys whose next event is already in memory. */
  readonly #suppliedKeys = new Set<number>();

  constructor(inserted: Iterable<RedrivenEvent>, skipsBlocked: boolean) {
    const keys = new Set<number>();
    for (const { waiting, hasFailed } of inserted) {
      const { keyHash } = waiting;
      const isBlocked = skipsBlocked && (hasFailed || (keyHash !== undefined && keys.has(keyHash)));
      this.#held.add(waiting);
      if (!isBlocked) this.#counted.add(waiting);
      if (!skipsBlocked || keyHash === undefined) continue;
      keys.add(keyHash);
      if (!hasFailed) this.#suppliedKeys.add(keyHash);
    }
  }

  get needsRefill(): boolean {
    return this.#counted.windows < REFILL_BELOW;
  }

  get isFull(): boolean {
    return this.#counted.windows >= 1 || this.#held.windows >= WINDOWS_MAX;
  }

  /** Describes the limit, if only retries have filled the window. */
  get stall(): string | undefined {
    if (this.#counted.events > 0) return undefined;
    const limit = `${WINDOWS_MAX * WINDOW.events} events or ${WINDOWS_MAX * WINDOW.bytes} bytes`;
    return `redriven events are stalled at the limit of ${limit} that wait for a retry; fix the cause of the failures`;
  }

  skips({ keyHash }: WaitingEvent): boolean {
    return keyHash !== undefined && this.#suppliedKeys.has(keyHash);
  }

  add(event: WaitingEvent): void {
    this.#held.add(event);
    this.#counted.add(event);
  }
}
