import type { Offset } from '@trunkline/kernel';
import { AbortedTable } from './aborted-table.js';

/** Beyond this many transactions that await the high watermark, the older half is merged into one. */
const UNREPLICATED_MAX = 1024;

/** A completed transaction, which is unstable until the high watermark passes its marker. */
export interface CompletedTransaction {
  readonly firstOffset: number;
  readonly markerOffset: number;
}

/** Follows the transactions of a log batch by batch: which are open, which await replication, and which were aborted. */
export class TransactionTracker {
  /** The aborted transactions since the last roll, snapshot or start of a replay. */
  aborted = new AbortedTable(0);
  /** The first offset of each open transaction by producer id, in ascending order of offset. */
  readonly #open = new Map<bigint, number>();
  /** Both offsets ascend: a transaction that lies within a later one never determines the first unstable offset. */
  #unreplicated: CompletedTransaction[] = [];

  /** @param abortedMax Beyond this many entries in {@link aborted}, the older half is dropped. */
  constructor(private readonly abortedMax = Number.POSITIVE_INFINITY) {}

  get openCount(): number {
    return this.#open.size;
  }

  /** The producer id and first offset of the oldest open transaction. */
  get oldestOpen(): readonly [bigint, number] | undefined {
    return this.#open.size === 0 ? undefined : this.#open.entries().next().value;
  }

  get unreplicated(): readonly CompletedTransaction[] {
    return this.#unreplicated;
  }

  /** Continues from the state at offset `at`. */
  reset(
    at: number,
    open: readonly (readonly [bigint, number])[] = [],
    unreplicated: readonly CompletedTransaction[] = [],
  ): void {
    this.#open.clear();
    for (const [producerId, first] of open.toSorted((left, right) => left[1] - right[1])) {
      this.#open.set(producerId, first);
    }
    this.#unreplicated = [...unreplicated];
    this.aborted = new AbortedTable(at);
  }

  /** Records a transactional batch, which opens a transaction unless the producer has one. */
  wrote(producerId: bigint, baseOffset: number): void {
    if (!this.#open.has(producerId)) this.#open.set(producerId, baseOffset);
  }

  /** Records a marker. It has no effect if the producer has no open transaction. */
  ended(producerId: bigint, markerOffset: number, isAborted: boolean): void {
    const firstOffset = this.#open.get(producerId);
    if (firstOffset === undefined) return;
    this.#open.delete(producerId);
    this.#awaitReplication({ firstOffset, markerOffset });
    if (!isAborted) return;
    if (this.aborted.count >= this.abortedMax) {
      this.aborted = this.aborted.since(this.aborted.markerOffsetAt(this.aborted.count >>> 1));
    }
    this.aborted.add(producerId, firstOffset, markerOffset, this.stableOffsetAt(markerOffset + 1));
  }

  /** The offset below which no transaction is open, in a log that ends at `end`. */
  stableOffsetAt(end: number): number {
    return this.oldestOpen?.[1] ?? end;
  }

  /** See `LogTransactions.firstUnstableOffset`. Forgets the transactions that `highWatermark` has made stable. */
  firstUnstableOffset(highWatermark: number): Offset | undefined {
    this.forgetReplicated(highWatermark);
    const unreplicated = this.#unreplicated;
    const open = this.oldestOpen?.[1];
    if (unreplicated.length === 0) return open as Offset | undefined;
    return Math.min(unreplicated[0]!.firstOffset, open ?? Number.POSITIVE_INFINITY) as Offset;
  }

  /** Forgets the transactions whose markers are below `highWatermark`. */
  forgetReplicated(highWatermark: number): void {
    const unreplicated = this.#unreplicated;
    while (unreplicated.length > 0 && unreplicated[0]!.markerOffset < highWatermark) unreplicated.shift();
  }

  #awaitReplication(completed: CompletedTransaction): void {
    const unreplicated = this.#unreplicated;
    while (unreplicated.length > 0 && unreplicated.at(-1)!.firstOffset > completed.firstOffset) unreplicated.pop();
    unreplicated.push(completed);
    if (unreplicated.length <= UNREPLICATED_MAX) return;
    // Merging can only delay the last stable offset, and only while the high watermark is inside the merged range.
    const older = unreplicated.splice(0, UNREPLICATED_MAX / 2);
    unreplicated.unshift({ firstOffset: older[0]!.firstOffset, markerOffset: older.at(-1)!.markerOffset });
  }
}
