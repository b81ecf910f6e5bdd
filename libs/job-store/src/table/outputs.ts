import { JOB_LIMITS } from '../limits.js';
import type { ChangeTracker } from './change-tracker.js';
import { type NewOutput, OutputRange, type StoredOutput, rangeIndexAt } from './output-range.js';

interface JobOutputs {
  /** In the order of their positions. Only a replay leaves gaps, until its snapshot has filled them. */
  readonly ranges: OutputRange[];
  bytes: number;
}

/** The changed ranges of a job, each with its first changed position. A job whose output was removed has none. */
type ChangedRanges = Map<OutputRange, number>;

/** An estimate for the entry of a job. */
const JOB_BYTES = 150;
const NO_RANGES: readonly OutputRange[] = [];

/** The output of the jobs, by their offsets. */
export class Outputs {
  sizeBytes = 0;
  readonly #jobs = new Map<number, JobOutputs>();
  #changed = new Map<number, ChangedRanges>();

  constructor(private readonly changes: ChangeTracker) {}

  /** Includes the jobs that are added during the iteration. */
  offsets(): Iterable<number> {
    return this.#jobs.keys();
  }

  of(offset: number): readonly OutputRange[] {
    return this.#jobs.size === 0 ? NO_RANGES : (this.#jobs.get(offset)?.ranges ?? NO_RANGES);
  }

  fits(offset: number, items: readonly Pick<NewOutput, 'bytes'>[]): boolean {
    const total = items.reduce((sum, { bytes }) => sum + bytes, this.#jobs.get(offset)?.bytes ?? 0);
    if (total > JOB_LIMITS.outputBytesMax) return false;
    if (this.#countOf(offset) + items.length > JOB_LIMITS.outputItemsMax) return false;
    return items.every(({ bytes }) => bytes <= JOB_LIMITS.outputItemBytesMax);
  }

  append(offset: number, item: StoredOutput): void {
    const position = this.#countOf(offset);
    this.changed(offset, this.load(offset, position, item), position);
  }

  offload(offset: number, range: OutputRange, handle: number): void {
    this.sizeBytes -= range.sizeBytes;
    range.offloadTo(handle);
    this.sizeBytes += range.sizeBytes;
    this.changed(offset, range);
  }

  /** Gives a job's output to one that has none. */
  move(from: number, to: number): void {
    for (const range of this.of(from)) {
      this.loadRange(to, range);
      this.changed(to, range);
    }
    this.delete(from);
  }

  delete(offset: number): void {
    if (this.of(offset).length === 0) return;
    this.unload(offset);
    if (this.changes.isEnabled) this.#changed.set(offset, new Map());
    this.changes.countersChanged();
  }

  /** Must follow each change within a range. */
  changed(offset: number, range: OutputRange, from: number = range.position): void {
    if (!this.changes.isEnabled) return;
    let ranges = this.#changed.get(offset);
    if (ranges === undefined) this.#changed.set(offset, (ranges = new Map()));
    if (from < (ranges.get(range) ?? Infinity)) ranges.set(range, from);
    this.changes.countersChanged();
  }

  /** For a replay, which may read later items first, and an item again. Only the handle of an item ever changes. */
  load(offset: number, position: number, item: StoredOutput): OutputRange {
    const job = this.#open(offset);
    const index = rangeIndexAt(job.ranges, position);
    const known = job.ranges[index];
    if (known !== undefined && known.position <= position) {
      if (typeof item.value === 'number' && known.hasItemHandles) known.setItemHandle(position, item.value);
      return known;
    }
    let range = index === 0 ? undefined : job.ranges[index - 1];
    if (range?.end === position && range.takes(item)) this.#count(job, range, -1);
    else job.ranges.splice(index, 0, (range = new OutputRange(position, item)));
    range.append(item);
    this.#count(job, range, 1);
    return range;
  }

  /** Replaces the items at the range's positions. A replay may have grouped them differently than the journal's writer. */
  loadRange(offset: number, range: OutputRange): void {
    const job = this.#open(offset);
    const from = rangeIndexAt(job.ranges, range.position);
    let to = from;
    while ((job.ranges[to]?.position ?? Infinity) < range.end) to++;
    this.#count(job, range, 1);
    for (const replaced of job.ranges.splice(from, to - from, range)) {
      this.#count(job, replaced, -1);
      if (replaced.position >= range.position && replaced.end <= range.end) continue;
      const { position, attempt, token, indexInLease } = replaced;
      for (const [at, item] of replaced.items().entries()) {
        this.load(offset, position + at, { ...item, attempt, token, indexInLease: indexInLease + at });
      }
    }
  }

  /** Like `delete`, for a replay. */
  unload(offset: number): void {
    for (const range of this.of(offset)) this.sizeBytes -= range.sizeBytes;
    if (this.#jobs.delete(offset)) this.sizeBytes -= JOB_BYTES;
  }

  /** The caller must journal all of them. */
  takeChanged(): ReadonlyMap<number, ChangedRanges> {
    const changed = this.#changed;
    if (changed.size > 0) this.#changed = new Map();
    return changed;
  }

  #countOf(offset: number): number {
    return this.of(offset).at(-1)?.end ?? 0;
  }

  #open(offset: number): JobOutputs {
    let job = this.#jobs.get(offset);
    if (job !== undefined) return job;
    this.#jobs.set(offset, (job = { ranges: [], bytes: 0 }));
    this.sizeBytes += JOB_BYTES;
    return job;
  }

  #count(job: JobOutputs, range: OutputRange, sign: 1 | -1): void {
    job.bytes += sign * range.bytes;
    this.sizeBytes += sign * range.sizeBytes;
  }
}
