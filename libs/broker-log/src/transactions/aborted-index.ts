import { ApiError, type Offset } from '@trunkline/kernel';
import type { EpochCache } from '../partition/epoch-cache.js';
import { SegmentDamage } from '../segment/batch-check.js';
import type { Segment } from '../segment/segment.js';
import type { SegmentChain } from '../segment/segment-chain.js';
import { AbortedTable } from './aborted-table.js';
import type { SegmentAborts, SegmentExtent } from './index-file.js';
import type { IndexStore } from './index-store.js';
import type { AbortedTransaction } from './log-transactions.js';
import type { TransactionTracker } from './transaction-tracker.js';

/** The number of sealed segments per log whose entries stay in memory. */
const RESIDENT_SEGMENTS_MAX = 4;

/** What stays in memory of a sealed segment's index, so that a search can skip the segment or end at it. */
interface Summary {
  readonly firstOffsetMin: number;
  readonly stableOffset: number;
}

/** A search in progress. `index` is the position in `segments` of the next one to consult. */
interface Search {
  readonly from: number;
  readonly until: number;
  readonly segments: readonly Segment[];
  readonly found: AbortedTransaction[];
  index: number;
}

/** The log was truncated or closed, or segments were replaced, during a search. */
export class LogChanged extends ApiError<'OFFSET_NOT_AVAILABLE'> {
  constructor() {
    super('OFFSET_NOT_AVAILABLE', 'the log changed while its aborted transactions were being looked up');
  }
}

/**
 * Finds the aborted transactions of a log. Each belongs to the segment that holds its marker.
 *
 * The index is only a cache of the log. The active segment's entries are recorded as markers are appended; those of a
 * sealed segment are loaded on demand. A missing, damaged or outdated file never means "nothing was aborted": the
 * entries are then rebuilt from the batches.
 */
export class AbortedIndex {
  /** Incremented when a truncation or a close starts, and when a truncation ends. It is odd in between. */
  #generation = 0;
  /** Rolled segments whose file has not been written yet. */
  readonly #unwritten = new Map<Segment, SegmentAborts>();
  /** Least recently used first. */
  readonly #resident = new Map<Segment, SegmentAborts>();
  #summaries = new WeakMap<Segment, Summary>();
  /** Loads in progress, and rebuilds that found damage, which a retry would only find again after a long scan. */
  #loads = new WeakMap<Segment, Promise<SegmentAborts | undefined>>();
  #usedRecently = false;

  constructor(
    private readonly chain: SegmentChain,
    private readonly epochs: EpochCache,
    private readonly tracker: TransactionTracker,
    private readonly store: IndexStore,
  ) {
    tracker.aborted = tracker.aborted.since(chain.active.baseOffset);
  }

  /** Whether a truncation is in progress or the log is closed. */
  get isSuspended(): boolean {
    return this.#generation % 2 === 1;
  }

  get generation(): number {
    return this.#generation;
  }

  /** Loads the file that a clean close wrote for the active segment, which ends at `end`. */
  async loadActive(end: Offset): Promise<void> {
    const { active } = this.chain;
    if (this.tracker.aborted.from !== end || end === active.baseOffset) return;
    const found = await this.store.load(active.baseOffset, this.#extentOf(active, end));
    if (found !== undefined) this.tracker.aborted = found.table;
  }

  /** Hands the recorded entries to `segment`, which was active until offset `end`, if they are worth a file. */
  rolled(segment: Segment, end: Offset, hasTransactions: boolean): void {
    if (hasTransactions) this.#unwritten.set(segment, this.#activeAborts(end));
    this.tracker.aborted = new AbortedTable(end);
  }

  /** Writes the file of a rolled segment. The caller syncs the directory. */
  async writeRolled(segment: Segment, end: Offset): Promise<void> {
    const aborts = this.#unwritten.get(segment);
    if (aborts === undefined) return;
    await this.store.write(segment.baseOffset, aborts, this.#extentOf(segment, end));
    this.#unwritten.delete(segment);
    if (!this.#resident.has(segment)) this.#keep(segment, aborts);
  }

  /** Writes the file of the active segment for a clean close. The caller syncs the directory. */
  async writeActive(end: Offset): Promise<void> {
    const { active } = this.chain;
    if (end === active.baseOffset) return;
    await this.store.write(active.baseOffset, this.#activeAborts(end), this.#extentOf(active, end));
  }

  /** Fails searches until {@link resume}, because the producer state is about to be rebuilt or released. */
  suspend(): void {
    if (!this.isSuspended) this.#generation += 1;
    this.#resident.clear();
    this.#summaries = new WeakMap();
    this.#loads = new WeakMap();
  }

  /** Continues after a truncation, whose replay has recorded the entries of the active segment. */
  resume(): void {
    this.#unwritten.clear();
    this.#resident.clear();
    this.#summaries = new WeakMap();
    this.tracker.aborted = this.tracker.aborted.since(this.chain.active.baseOffset);
    if (this.isSuspended) this.#generation += 1;
  }

  /** Frees the entries of sealed segments if no search has used any since the last call. */
  releaseIfIdle(): void {
    if (!this.#usedRecently) this.#resident.clear();
    this.#usedRecently = false;
  }

  /** See `LogTransactions.abortedBetween`. It is synchronous if the entries are in memory. */
  between(from: number, until: number): AbortedTransaction[] | Promise<AbortedTransaction[]> {
    if (this.isSuspended) throw new LogChanged();
    const search: Search = { from, until, segments: this.chain.all, found: [], index: this.chain.indexFor(from) };
    return this.#searchMemory(search) ? sorted(search.found) : this.#searchFiles(search);
  }

  /** Continues a search. Returns false if it stopped at a segment whose entries are not in memory. */
  #searchMemory(search: Search): boolean {
    const { from, until, segments, found } = search;
    for (; search.index < segments.length - 1; search.index++) {
      const segment = segments[search.index]!;
      const summary = this.#summaries.get(segment);
      if (summary !== undefined && summary.firstOffsetMin >= until) {
        if (summary.stableOffset >= until) return true;
        continue;
      }
      const aborts = this.#inMemory(segment, from);
      if (aborts === undefined) return false;
      if (collect(aborts, search)) return true;
    }
    const { aborted } = this.tracker;
    if (!covers(aborted, this.chain.active, from)) return false;
    aborted.collect(from, until, found);
    return true;
  }

  async #searchFiles(search: Search): Promise<AbortedTransaction[]> {
    const generation = this.#generation;
    const hasChanged = (): boolean => generation !== this.#generation || search.segments !== this.chain.all;
    do {
      const segment = search.segments[search.index]!;
      const aborts = await this.#load(segment, search.from).catch((reason: unknown) => {
        if (!hasChanged()) throw reason;
      });
      if (hasChanged()) throw new LogChanged();
      if (aborts === undefined || !covers(aborts.table, segment, search.from)) continue;
      if (collect(aborts, search)) break;
      search.index += 1;
    } while (!this.#searchMemory(search));
    return sorted(search.found);
  }

  #inMemory(segment: Segment, from: number): SegmentAborts | undefined {
    const resident = this.#resident.get(segment);
    if (resident !== undefined) this.#touch(segment, resident);
    const aborts = resident ?? this.#unwritten.get(segment);
    return aborts !== undefined && covers(aborts.table, segment, from) ? aborts : undefined;
  }

  /** Resolves with the entries of a sealed segment, or with undefined once those of the active one are in memory. */
  #load(segment: Segment, from: number): Promise<SegmentAborts | undefined> {
    const loads = this.#loads;
    let load = loads.get(segment);
    if (load !== undefined) return load;
    load = (segment === this.chain.active ? this.#completeActive() : this.#loadSealed(segment, from)).then(
      (aborts) => {
        loads.delete(segment);
        return aborts;
      },
      (reason: unknown) => {
        if (!(reason instanceof SegmentDamage && reason.file === segment.path)) loads.delete(segment);
        throw reason;
      },
    );
    loads.set(segment, load);
    return load;
  }

  /** Rebuilds the entries from before the log was opened, which no valid file supplied. */
  async #completeActive(): Promise<undefined> {
    const { active } = this.chain;
    const { from } = this.tracker.aborted;
    const isCurrent = this.#watch(active);
    const earlier = await this.store.rebuild(this.chain.first.baseOffset, active.baseOffset, from);
    if (earlier === undefined || !isCurrent()) throw new LogChanged();
    const { aborted } = this.tracker;
    if (active === this.chain.active && aborted.from === from) this.tracker.aborted = aborted.after(earlier.table);
    return undefined;
  }

  async #loadSealed(segment: Segment, from: number): Promise<SegmentAborts> {
    const base = segment.baseOffset;
    const isCurrent = this.#watch(segment);
    const extent = this.#extentOf(segment, this.chain.all[this.chain.indexFor(base) + 1]!.baseOffset);
    // Loading waits in the maintenance queue, and so until a segment that was just rolled is in its file.
    const stored = await this.store.load(base, extent);
    const isUsable = stored !== undefined && covers(stored.table, segment, from);
    const aborts = isUsable ? stored : await this.store.rebuild(this.chain.first.baseOffset, base, extent.endOffset);
    if (aborts === undefined || !isCurrent()) throw new LogChanged();
    if (!isUsable) this.store.writeLater(base, aborts, extent, isCurrent);
    this.#keep(segment, aborts);
    return aborts;
  }

  /** Returns a check that `segment` is still part of the log and has not been truncated. */
  #watch(segment: Segment): () => boolean {
    const generation = this.#generation;
    return () => generation === this.#generation && this.chain.all[this.chain.indexFor(segment.baseOffset)] === segment;
  }

  #keep(segment: Segment, aborts: SegmentAborts): void {
    const { table, stableOffset } = aborts;
    if (table.from <= segment.baseOffset) {
      this.#summaries.set(segment, { firstOffsetMin: table.firstOffsetMin, stableOffset });
    }
    this.#touch(segment, aborts);
    if (this.#resident.size > RESIDENT_SEGMENTS_MAX) this.#resident.delete(this.#resident.keys().next().value!);
  }

  #touch(segment: Segment, aborts: SegmentAborts): void {
    this.#usedRecently = true;
    this.#resident.delete(segment);
    this.#resident.set(segment, aborts);
  }

  #activeAborts(end: Offset): SegmentAborts {
    return { table: this.tracker.aborted, stableOffset: this.tracker.stableOffsetAt(end) };
  }

  #extentOf({ sizeBytes }: Segment, endOffset: Offset): SegmentExtent {
    return { endOffset, sizeBytes, leaderEpoch: this.epochs.epochFor((endOffset - 1) as Offset) ?? -1 };
  }
}

/** Whether `table` has all of the segment's markers from offset `from` on. */
function covers(table: AbortedTable, segment: Segment, from: number): boolean {
  return table.from <= Math.max(from, segment.baseOffset);
}

/** Adds a segment's entries to a search. Returns true if later segments cannot have any. */
function collect({ table, stableOffset }: SegmentAborts, { from, until, found }: Search): boolean {
  return table.collect(from, until, found) || stableOffset >= until;
}

function sorted(found: AbortedTransaction[]): AbortedTransaction[] {
  return found.sort((left, right) => left.firstOffset - right.firstOffset);
}
