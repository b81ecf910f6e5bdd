import type { RatePermitRecord } from './permit-records.js';

export interface RateRequest {
  readonly groupId: string;
  readonly name: string;
  readonly count: number;
  readonly perMs: number;
}

const WINDOW_BYTES = 200;
const PERMIT_BYTES = 100;

/** The acquired permits of sliding-window rate limits. Times are wall-clock times, so that they outlast a node. */
export class RateWindows {
  /** Each window is sorted by sequence. */
  readonly #windows = new Map<string, RatePermitRecord[]>();
  #nextSequence = 0;
  #permitCount = 0;
  #windowBytes = 0;

  get permitCount(): number {
    return this.#permitCount;
  }

  /** The estimated heap. */
  get sizeBytes(): number {
    return this.#windowBytes + this.#permitCount * PERMIT_BYTES;
  }

  /** The time until a permit is available; 0 if one is available now. */
  waitMs(request: RateRequest, nowMs: number): number {
    const window = this.#windows.get(keyOf(request)) ?? [];
    // After the clock has stepped back, the permits from the future count as acquired now.
    const expiresAtMs = Math.ceil(nowMs + request.perMs);
    if (window.length >= request.count && window.at(-request.count)!.expiresAtMs > expiresAtMs) {
      for (const [at, permit] of window.entries()) {
        if (permit.expiresAtMs > expiresAtMs) window[at] = { ...permit, expiresAtMs };
      }
    }
    const oldest = window.at(-request.count);
    return Math.max(0, (oldest?.expiresAtMs ?? 0) - nowMs);
  }

  /** Adds a permit without checking {@link waitMs}. */
  acquire({ groupId, name, count, perMs }: RateRequest, nowMs: number): RatePermitRecord {
    const sequence = this.#nextSequence;
    const window = this.add({ kind: 'rate', groupId, name, sequence, expiresAtMs: Math.ceil(nowMs + perMs) });
    if (window.length >= 2 * count) this.#permitCount -= window.splice(0, window.length - count).length;
    return window.at(-1)!;
  }

  /** Appends a permit, and returns its window. After a replay, call {@link normalize}. */
  add(permit: RatePermitRecord): RatePermitRecord[] {
    const key = keyOf(permit);
    const window = this.#windows.get(key) ?? [];
    const [first = permit] = window;
    if (window.length === 0) {
      this.#windows.set(key, window);
      this.#windowBytes += windowBytes(key);
    }
    window.push({ ...permit, groupId: first.groupId, name: first.name }); // The permits of a window share its strings.
    this.#permitCount += 1;
    this.#nextSequence = Math.max(this.#nextSequence, permit.sequence + 1);
    return window;
  }

  /** Sorts the windows, and removes the permits that were replayed both from a snapshot and from their own record. */
  normalize(): void {
    for (const window of this.#windows.values()) window.sort((left, right) => left.sequence - right.sequence);
    this.#retain((permit, at, window) => permit.sequence !== window[at + 1]?.sequence);
  }

  expire(nowMs: number): void {
    this.#retain(({ expiresAtMs }) => expiresAtMs > nowMs);
  }

  *records(): Generator<RatePermitRecord> {
    for (const window of this.#windows.values()) yield* window.slice();
  }

  #retain(isKept: (permit: RatePermitRecord, at: number, window: readonly RatePermitRecord[]) => boolean): void {
    for (const [key, window] of this.#windows) {
      if (window.every(isKept)) continue;
      const kept = window.filter(isKept);
      this.#permitCount -= window.length - kept.length;
      if (kept.length > 0) this.#windows.set(key, kept);
      else if (this.#windows.delete(key)) this.#windowBytes -= windowBytes(key);
    }
  }
}

export function keyOf({ groupId, name }: Pick<RateRequest, 'groupId' | 'name'>): string {
  return `${groupId.length} ${groupId}${name}`;
}

function windowBytes(key: string): number {
  return WINDOW_BYTES + 4 * key.length;
}
