import { type Epoch, epoch, type Offset, offset } from '@trunkline/kernel';
import { checkpointNumber, formatCheckpoint, parseCheckpoint } from '../files/checkpoint-file.js';

const NO_EPOCH = -1;

/** The range of leader epochs that is valid for batches up to, and not including, offset `until`. */
export interface EpochBounds {
  readonly min: number;
  readonly max: number;
  readonly until: number;
}

interface EpochEntry {
  readonly epoch: Epoch;
  readonly startOffset: Offset;
}

/**
 * The start offset of each leader epoch in a log (KIP-101). Epochs and offsets both increase. The cache is in memory;
 * its owner writes the checkpoint file.
 */
export class EpochCache {
  #entries: EpochEntry[] = [];

  get latest(): Epoch | undefined {
    return this.#entries.at(-1)?.epoch;
  }

  /**
   * Adds an epoch that is newer than the latest, and drops entries that start at or after `startOffset`. Returns
   * whether the cache changed.
   */
  begin(newEpoch: Epoch, startOffset: Offset): boolean {
    const last = this.#entries.at(-1);
    if (newEpoch < 0 || (last !== undefined && last.epoch >= newEpoch)) return false;
    while (this.#entries.length > 0 && this.#entries.at(-1)!.startOffset >= startOffset) this.#entries.pop();
    this.#entries.push({ epoch: newEpoch, startOffset });
    return true;
  }

  /** Returns the largest epoch at or below `requested` and its end offset (KIP-279), or undefined if it is unknown. */
  endOffsetFor(requested: Epoch, logEnd: Offset): { readonly epoch: Epoch; readonly endOffset: Offset } | undefined {
    if (requested < 0 || this.#entries.length === 0) return undefined;
    if (requested === this.latest) return { epoch: requested, endOffset: logEnd };
    const higher = this.#entries.findIndex((entry) => entry.epoch > requested);
    if (higher === -1) return undefined;
    const { startOffset } = this.#entries[higher]!;
    return { epoch: higher === 0 ? requested : this.#entries[higher - 1]!.epoch, endOffset: startOffset };
  }

  epochFor(at: Offset): Epoch | undefined {
    return this.#entries.findLast(({ startOffset }) => startOffset <= at)?.epoch;
  }

  /**
   * The leader epochs that a batch at `at` can have. The next entry's epoch is allowed too: after a crash during a
   * truncation, an entry may start later than its first batch.
   */
  boundsAt(at: Offset): EpochBounds {
    const index = this.#entries.findLastIndex(({ startOffset }) => startOffset <= at);
    const current = this.#entries[index];
    const next = this.#entries[index + 1];
    const until = next?.startOffset ?? Number.POSITIVE_INFINITY;
    if (current === undefined) return { min: NO_EPOCH, max: Number.POSITIVE_INFINITY, until };
    return { min: current.epoch, max: (next ?? current).epoch, until };
  }

  /** Drops the epochs that start at or after `end`. Returns whether the cache changed. */
  truncateEnd(end: Offset): boolean {
    const before = this.#entries.length;
    while (this.#entries.length > 0 && this.#entries.at(-1)!.startOffset >= end) this.#entries.pop();
    return this.#entries.length !== before;
  }

  /** Drops the epochs that end before `start`, and moves the start of the epoch that contains it to `start`. */
  truncateStart(start: Offset): boolean {
    const at = this.#entries.findLastIndex(({ startOffset }) => startOffset <= start);
    if (at === -1 || (at === 0 && this.#entries[0]!.startOffset === start)) return false;
    this.#entries.splice(0, at + 1, { epoch: this.#entries[at]!.epoch, startOffset: start });
    return true;
  }

  /** Drops all epochs, because an empty log has none. */
  clear(): boolean {
    return this.#entries.splice(0).length > 0;
  }

  encode(): Uint8Array {
    return formatCheckpoint(this.#entries.map((entry) => `${entry.epoch} ${entry.startOffset}`));
  }

  static decode(bytes: Uint8Array, path: string): EpochCache {
    const cache = new EpochCache();
    for (const row of parseCheckpoint(bytes, path)) {
      const [number, start] = row.split(' ');
      cache.begin(epoch(checkpointNumber(number, path)), offset(checkpointNumber(start, path)));
    }
    return cache;
  }
}
