import type { Clock } from '@trunkline/kernel';
import type { LogRead } from '../log.js';
import type { ReadRange } from '../segment/segment-read.js';

/** Smaller reads are too quick to be worth starting early. */
const READ_BYTES_MIN = 128 * 1024;
const BUDGET_BYTES = 8 * 1024 * 1024;
const READERS_MAX = 64;
/** A reader that has not returned within this time gives way to others. */
const ABANDONED_MS = 2_000;

/** Where a reader is expected to continue. */
interface Expected {
  readonly log: object;
  readonly range: ReadRange;
  readonly sinceMs: number;
  /** Absent until the reader has made two consecutive reads. Resolves with undefined if the read failed. */
  readonly read: Promise<LogRead | undefined> | undefined;
  isStale: boolean;
}

/**
 * Reads and verifies the next chunk of a log while a consumer or follower that is catching up still processes the
 * previous one. The logs of a directory share one instance, and so its memory limit.
 */
export class ReadAhead {
  readonly #expected = new Set<Expected>();
  /** Chunks that a reader has claimed and is waiting for. */
  readonly #awaited = new Set<Expected>();
  #usedBytes = 0;

  constructor(
    private readonly clock: Clock,
    private readonly bytesMax: number = BUDGET_BYTES,
  ) {}

  /** Returns what `fromDisk(range)` would, possibly from a call that was made in advance. */
  async read(log: object, range: ReadRange, fromDisk: (range: ReadRange) => Promise<LogRead>): Promise<LogRead> {
    const expected = this.#take(log, range.from);
    const result = (await this.#usable(expected, range)) ?? (await fromDisk(range));
    if (result.sizeBytes >= READ_BYTES_MIN && result.nextOffset < range.until) {
      this.#expect(log, { ...range, from: result.nextOffset }, expected === undefined ? undefined : fromDisk);
    }
    return result;
  }

  /** Discards what was read from a log. Call it before and after its files change other than by appending. */
  invalidate(log: object): void {
    for (const expected of [...this.#expected, ...this.#awaited]) {
      if (expected.log !== log) continue;
      expected.isStale = true;
      this.#remove(expected);
    }
  }

  #take(log: object, from: number): Expected | undefined {
    for (const expected of this.#expected) {
      if (expected.log !== log || expected.range.from !== from) continue;
      this.#remove(expected);
      return expected;
    }
    return undefined;
  }

  async #usable(expected: Expected | undefined, range: ReadRange): Promise<LogRead | undefined> {
    if (expected?.read === undefined) return undefined;
    this.#awaited.add(expected);
    const result = await expected.read;
    this.#awaited.delete(expected);
    if (result === undefined || expected.isStale || result.sizeBytes === 0) return undefined;
    return result.sizeBytes <= range.bytesMax && result.nextOffset <= range.until ? result : undefined;
  }

  #expect(log: object, range: ReadRange, fromDisk: ((range: ReadRange) => Promise<LogRead>) | undefined): void {
    const sinceMs = this.clock.monotonicMs();
    for (const oldest of this.#expected) {
      if (sinceMs - oldest.sinceMs < ABANDONED_MS) break;
      this.#remove(oldest);
    }
    if (this.#expected.size >= READERS_MAX) return;
    const fits = this.#usedBytes + range.bytesMax <= this.bytesMax;
    // A failed read is repeated when the reader arrives, which then gets the error.
    const read = fits ? fromDisk?.({ ...range, atLeastOne: false }).catch(() => undefined) : undefined;
    if (read !== undefined) this.#usedBytes += range.bytesMax;
    this.#expected.add({ log, range, sinceMs, read, isStale: false });
  }

  #remove(expected: Expected): void {
    if (this.#expected.delete(expected) && expected.read !== undefined) this.#usedBytes -= expected.range.bytesMax;
  }
}
