import type { Offset } from '@trunkline/kernel';
import { type RecordBatch, RecordScanner } from '@trunkline/kafka-records';
import { BatchFilter } from './batch-filter.js';
import { BatchSource } from './batch-source.js';
import type { CleanerCheckpoint } from './cleaner-checkpoint.js';
import { type CleaningPlan, type CompactionPolicy, expireTogether, policyOf } from './cleaning-plan.js';
import { CleaningInterrupted, type CleaningResources, type CompactedLog } from './compacted-log.js';
import { KeyMap } from './key-map.js';
import { ReplacementSegment } from './replacement-segment.js';
import { swapSegments } from './segment-swap.js';
import { readWhole } from '../files/checkpoint-file.js';
import { fileName, SUFFIX } from '../files/log-files.js';
import { decodeSnapshot, openTransactionsOf } from '../producers/producer-snapshot.js';
import type { Segment } from '../segment/segment.js';

const RELATIVE_OFFSET_MAX = 0x7fff_ffff;
/** The limit on segments in one swap, during which sealing and retention wait. */
const MERGED_SEGMENTS_MAX = 256;

export interface CleaningResult {
  readonly checkpoint: CleanerCheckpoint;
  /** False if the key map filled up before the end of the plan. */
  readonly isComplete: boolean;
  readonly bytesRead: number;
  /** Negative if delete horizons and placeholders took more space than the removed records. */
  readonly bytesRemoved: number;
}

/**
 * One pass over a log. It maps each dirty key to its latest offset, and then rewrites the segments from the start of
 * the log. Segments are replaced oldest first, so a tombstone or marker never disappears before the records that it
 * applies to, wherever the pass is interrupted.
 */
export class Cleaning {
  readonly #policy: CompactionPolicy;
  readonly #mayExpire: boolean;
  readonly #source: BatchSource;
  #bytesRemoved = 0;

  constructor(
    private readonly log: CompactedLog,
    private readonly plan: CleaningPlan,
    private readonly resources: CleaningResources,
    private readonly signal: AbortSignal,
  ) {
    this.#policy = policyOf(log.status.config);
    this.#mayExpire = log.status.isFullyReplicated?.() ?? true;
    this.#source = new BatchSource(log, resources, signal, () => this.#assertValid());
  }

  async run(): Promise<CleaningResult> {
    const { plan, log, resources } = this;
    const { dirtyOffset: baseOffset, endOffset } = plan;
    const latest = new KeyMap({ bytesMax: resources.keyMapBytes, baseOffset, endOffset, random: resources.random });
    const mappedEnd = await this.#mapKeys(latest);
    const filter = new BatchFilter(log.options, {
      latest,
      dirtyOffset: plan.dirtyOffset,
      mappedEnd,
      lastOffset: log.status.endOffset - 1,
      producers: log.producers,
      mayExpire: this.#mayExpire,
      deleteRetentionMs: this.#policy.deleteRetentionMs,
      nowMs: log.options.clock.nowMs(),
    });
    const count = plan.segments.findLastIndex((segment) => segment.baseOffset < mappedEnd) + 1;
    for (let index = 0; index < count;) {
      const isDeleted = this.#endOf(index) <= log.status.startOffset;
      index = isDeleted ? index + 1 : await this.#rewriteFrom(index, count, filter);
    }
    return {
      checkpoint: {
        startOffset: log.status.startOffset,
        cleanOffset: mappedEnd,
        deleteHorizonMs: filter.nextHorizonMs,
      },
      isComplete: mappedEnd === endOffset,
      bytesRead: this.#source.bytesRead,
      bytesRemoved: this.#bytesRemoved,
    };
  }

  /** Fills the map, and returns the offset of the first dirty record that it does not cover. */
  async #mapKeys(latest: KeyMap): Promise<number> {
    const { dirtyOffset, endOffset } = this.plan;
    let mappedEnd = endOffset;
    await this.#source.scan(dirtyOffset, endOffset, (batch, isAborted) => {
      if (isAborted || batch.isControl || batch.recordCount === 0) return true;
      const { baseOffset } = batch;
      const record = new RecordScanner(batch.recordBytes(this.log.options.compression));
      while (record.next()) {
        const offset = baseOffset + record.offsetDelta;
        if (record.keyLength < 0 || offset < dirtyOffset) continue;
        if (latest.put(record.bytes, record.keyStart, record.keyLength, offset)) continue;
        mappedEnd = offset;
        return false;
      }
      return true;
    });
    return mappedEnd;
  }

  /** Cleans segment `first`, and the following ones that fit into the same file. Returns the index after them. */
  async #rewriteFrom(first: number, count: number, filter: BatchFilter): Promise<number> {
    const { log, resources, signal } = this;
    const { segments } = this.plan;
    const { baseOffset } = segments[first]!;
    filter.beginSegment(await this.#openTransactionsAt(baseOffset));
    const output = new ReplacementSegment(log.options, baseOffset, log.status.config.indexIntervalBytes);
    let isChanged = false;
    const visit = (batch: RecordBatch, isAborted: boolean): boolean => {
      const kept = filter.filter(batch, isAborted);
      if (kept !== undefined) output.add(kept);
      const isMerged = kept === undefined && output.skip(batch);
      const staysPlaceholder = kept === undefined && !isMerged && batch.recordCount === 0 && !batch.hasProducerId;
      isChanged ||= kept !== batch && !staysPlaceholder;
      return true;
    };
    const write = async (): Promise<void> => {
      const { bufferedBytes } = output;
      if (bufferedBytes < resources.ioBytes) return;
      await output.write();
      await resources.pace(bufferedBytes, signal);
    };
    let next = first;
    let isSwapped = false;
    try {
      do await this.#source.scan(segments[next]!.baseOffset, this.#endOf(next++), visit, write);
      while (next < count && this.#canMerge(output.segment, first, next));
      if (!isChanged && next === first + 1) return next;
      await output.finish();
      isSwapped = await log.runMaintenance(() => this.#swap(first, next, output));
      if (!isSwapped) throw new CleaningInterrupted();
      return next;
    } finally {
      if (!isSwapped) await output.discard();
    }
  }

  #canMerge(output: Segment, first: number, next: number): boolean {
    const { config } = this.log.status;
    const { segments } = this.plan;
    const sizeBytes = output.sizeBytes + segments[next]!.sizeBytes;
    return (
      next - first < MERGED_SEGMENTS_MAX &&
      sizeBytes <= config.segmentBytesMax &&
      2 * output.indexBytes < config.indexBytesMax &&
      this.#endOf(next) - output.baseOffset <= RELATIVE_OFFSET_MAX &&
      expireTogether(segments[first]!, segments[next]!, config) &&
      this.log.options.room?.canCompact(segments[next]!.sizeBytes) !== false // Otherwise free some space first.
    );
  }

  async #swap(first: number, next: number, output: ReplacementSegment): Promise<boolean> {
    const { log } = this;
    // If the start offset had passed the first source, recovery could take the second for the start of the log.
    if (!this.#isValid() || this.#endOf(first) <= log.status.startOffset) return false;
    const sources = this.plan.segments.slice(first, next);
    output.segment.modifiedAtMs = sources.at(-1)!.modifiedAtMs;
    await swapSegments(log, sources, output, this.#endOf(next - 1));
    this.#bytesRemoved += sources.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) - output.segment.sizeBytes;
    return true;
  }

  /** The producers that have an open transaction in the snapshot at `at`; undefined if the snapshot is unusable. */
  async #openTransactionsAt(at: Offset): Promise<Set<bigint> | undefined> {
    const { disk, dir, crc32c } = this.log.options;
    if (at === 0) return new Set();
    const name = fileName(at, SUFFIX.producers);
    const bytes = await this.log.exclusively(async () =>
      (await disk.list(dir)).includes(name) ? readWhole(disk, `${dir}/${name}`) : undefined,
    );
    const snapshot = bytes && decodeSnapshot(bytes, crc32c);
    return snapshot && new Set(openTransactionsOf(snapshot.entries).map(([producerId]) => producerId));
  }

  #endOf(index: number): number {
    return this.plan.segments[index + 1]?.baseOffset ?? this.plan.endOffset;
  }

  #assertValid(): void {
    if (!this.#isValid()) throw new CleaningInterrupted();
  }

  #isValid(): boolean {
    const { status } = this.log;
    const policy = policyOf(status.config);
    return (
      !this.signal.aborted &&
      status.failed === undefined &&
      policy.compacts &&
      policy.minCompactionLagMs <= this.#policy.minCompactionLagMs &&
      policy.deleteRetentionMs <= this.#policy.deleteRetentionMs &&
      (!this.#mayExpire || (status.isFullyReplicated?.() ?? true))
    );
  }
}
