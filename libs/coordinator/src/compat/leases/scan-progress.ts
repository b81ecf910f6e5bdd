import type { OffsetRanges } from '@trunkline/protocol';
import { countOffsets, unionOf } from './journal-entries.js';
import { OffsetSet } from './offset-set.js';

/**
 * Which offsets of a partition are finished. Below the scan offset it lists those that are not. From there on it lists
 * those that are, which an earlier leader or a migration has finished.
 */
export class ScanProgress {
  /** The next offset to index. */
  scanOffset = 0;
  readonly #unfinished = new OffsetSet();
  /** Offsets that were finished after the load and before the scan reached them. */
  readonly #finishedAhead = new Set<number>();
  #restored: OffsetRanges;
  #restoredAt = 0;
  #restoredCount: number;

  constructor(startOffset: number, finished: OffsetRanges) {
    this.#restored = finished;
    this.#restoredCount = countOffsets(finished);
    this.advance(startOffset);
  }

  get startOffset(): number {
    return this.#unfinished.first ?? this.scanOffset;
  }

  /** The number of unfinished offsets below the scan offset. */
  get indexedCount(): number {
    return this.#unfinished.size;
  }

  /** The number of all finished offsets, counted from offset 0. */
  get finishedTotal(): number {
    return this.scanOffset - this.#unfinished.size + this.#restoredCount + this.#finishedAhead.size;
  }

  /** An estimate of the heap. */
  get sizeBytes(): number {
    return 48 * (this.#unfinished.wordCount + this.#finishedAhead.size) + 8 * this.#restored.length;
  }

  /** Moves the scan offset to `offset`, and past the finished ranges there. What it passes is finished. */
  advance(offset: number): void {
    if (offset > this.scanOffset) this.scanOffset = offset;
    const restored = this.#restored;
    if (restored.length === 0) return;
    for (
      ;
      this.#restoredAt < restored.length && restored[this.#restoredAt]! <= this.scanOffset;
      this.#restoredAt += 2
    ) {
      const end = restored[this.#restoredAt + 1]!;
      this.#restoredCount -= end - restored[this.#restoredAt]!;
      this.scanOffset = Math.max(this.scanOffset, end);
    }
    if (this.#restoredAt === restored.length) this.#restored = [];
  }

  /** Indexes the record at the scan offset. Returns false if it is already finished. */
  index(): boolean {
    const offset = this.scanOffset;
    const isOpen = this.#finishedAhead.size === 0 || !this.#finishedAhead.has(offset);
    if (isOpen) this.#unfinished.add(offset);
    this.advance(offset + 1);
    return isOpen;
  }

  /** Must be called for each offset that the scan has passed after it was finished. */
  passed(offset: number): void {
    this.#finishedAhead.delete(offset);
  }

  finish(offset: number): void {
    if (offset < this.scanOffset) this.#unfinished.delete(offset);
    else this.#finishedAhead.add(offset);
  }

  isFinished(offset: number): boolean {
    return offset < this.scanOffset ? !this.#unfinished.has(offset) : this.#finishedAhead.has(offset);
  }

  /** Every finished offset from the start offset on. */
  finishedRanges(): OffsetRanges {
    const behind = this.#unfinished.gapsUntil(this.scanOffset);
    if (this.#restored.length === 0 && this.#finishedAhead.size === 0) return behind;
    const firsts = [...this.#finishedAhead];
    const ends = firsts.map((offset) => offset + 1);
    for (const ranges of [behind, this.#restored.slice(this.#restoredAt)]) {
      ranges.forEach((boundary, at) => (at % 2 === 0 ? firsts : ends).push(boundary));
    }
    return unionOf(firsts, ends, 0, Infinity);
  }
}
