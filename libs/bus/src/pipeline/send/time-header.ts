import { EMPTY_BYTES, utf8 } from '@trunkline/kernel';

/** Encodes `ce_time`. Formatting a date costs more than all other headers together, so it is done once a second. */
export class TimeHeader {
  #second = Number.NaN;
  /** The cached ISO timestamp of `#second`, up to the milliseconds. */
  #prefix = '';
  #timeMs = Number.NaN;
  #bytes: Uint8Array = EMPTY_BYTES;

  /** Returns the header's value for this time. Calls within the same millisecond return the same array. */
  at(nowMs: number): Uint8Array {
    const timeMs = Math.trunc(nowMs);
    if (timeMs === this.#timeMs) return this.#bytes;
    const second = Math.floor(timeMs / 1_000);
    if (second !== this.#second) this.#prefix = new Date(timeMs).toISOString().slice(0, -'000Z'.length);
    this.#second = second;
    this.#timeMs = timeMs;
    this.#bytes = utf8(`${this.#prefix}${String(timeMs - second * 1_000).padStart(3, '0')}Z`);
    return this.#bytes;
  }
}
