import { BatchRewriter, endTransactionMarkerOf, type RecordBatch, withoutRecords } from '@trunkline/kafka-records';
import type { KeyMap } from './key-map.js';
import type { LogDependencies } from '../log-options.js';
import type { ProducerState } from '../producers/producer-state.js';

/** What one pass over a log keeps. */
export interface FilterRules {
  /** The latest offset of each key in the dirty records below `mappedEnd`. */
  readonly latest: Pick<KeyMap, 'get'>;
  /** The first offset that this replica has not cleaned before. */
  readonly dirtyOffset: number;
  /** Records from this offset on are not changed. */
  readonly mappedEnd: number;
  /** The log's last record. It always stays, because many clients read until they have seen it. */
  readonly lastOffset: number;
  readonly producers: Pick<ProducerState, 'entry'>;
  readonly mayExpire: boolean;
  readonly deleteRetentionMs: number;
  readonly nowMs: number;
}

/** Decides what remains of each batch. It must see all batches from the start of the log, in order. */
export class BatchFilter {
  /** The earliest delete horizon at which another pass could remove something, or -1. */
  nextHorizonMs = -1;
  readonly #rewriter: BatchRewriter;
  /** The producers with a transaction whose marker is still to come, and whether any of its batches remains. */
  readonly #transactions = new Map<bigint, boolean>();
  #openAtBase: Set<bigint> | undefined;

  constructor(
    private readonly deps: Pick<LogDependencies, 'crc32c' | 'compression'>,
    private readonly rules: FilterRules,
  ) {
    this.#rewriter = new BatchRewriter(deps.crc32c, deps.compression);
  }

  /**
   * Starts an output segment. A replay from the producer snapshot at its base needs the markers of the transactions
   * that are open in that snapshot, so they stay.
   *
   * @param openAtBase The producers of those transactions. If they are unknown, every marker stays.
   */
  beginSegment(openAtBase: Set<bigint> | undefined): void {
    this.#openAtBase = openAtBase;
  }

  /** Returns `batch` itself, a replacement that is valid until the next call, or undefined if nothing remains. */
  filter(batch: RecordBatch, isAborted: boolean): RecordBatch | undefined {
    if (batch.baseOffset >= this.rules.mappedEnd) return batch;
    if (batch.isControl) return this.#filterMarker(batch);
    const records = isAborted || batch.recordCount === 0 ? undefined : this.#filterRecords(batch);
    const kept = records ?? this.#producerHeader(batch);
    if (batch.isTransactional) {
      const { producerId } = batch;
      this.#transactions.set(producerId, kept !== undefined || this.#transactions.get(producerId) === true);
    }
    return kept;
  }

  #filterRecords(batch: RecordBatch): RecordBatch | undefined {
    const { latest, mappedEnd, lastOffset } = this.rules;
    const { baseOffset } = batch;
    const deleteHorizonMs = this.#horizonOf(batch);
    // An older value of a tombstone's key may still exist unless the tombstone is in the map.
    const isMapped = batch.nextOffset <= mappedEnd;
    const expires = isMapped && this.#hasExpired(deleteHorizonMs);
    const rewriter = this.#rewriter;
    const record = rewriter.open(batch);
    let hasTombstone = false;
    while (record.next()) {
      // Records without a key date from before the topic was compacted. Nothing supersedes them.
      if (record.keyLength >= 0) {
        const offset = baseOffset + record.offsetDelta;
        if (latest.get(record.bytes, record.keyStart, record.keyLength) > offset) continue;
        if (!record.hasValue && expires && offset !== lastOffset) continue;
        hasTombstone ||= !record.hasValue;
      }
      rewriter.keep();
    }
    if (rewriter.keptCount === 0) return undefined;
    if (hasTombstone && isMapped && !expires) {
      if (deleteHorizonMs !== undefined) this.#noteHorizon(deleteHorizonMs);
      else if (rewriter.canSetHorizon) return this.#buildWithHorizon();
    }
    return rewriter.keptCount === batch.recordCount ? batch : rewriter.build();
  }

  /** A replica that copies the log rebuilds producer state from batch headers, so a producer's latest ones stay. */
  #producerHeader(batch: RecordBatch): RecordBatch | undefined {
    if (!batch.hasProducerId) return undefined;
    const { lastOffset } = batch;
    const retained = this.rules.producers.entry(batch.producerId)?.batches;
    if (retained?.some((each) => each.lastOffset === lastOffset) !== true) return undefined;
    return batch.recordCount === 0 ? batch : withoutRecords(batch, this.deps.crc32c);
  }

  /** A marker stays while any batch of its transaction does, and then for `delete.retention.ms`. */
  #filterMarker(batch: RecordBatch): RecordBatch | undefined {
    if (endTransactionMarkerOf(batch) === undefined) return batch;
    const { producerId } = batch;
    const deleteHorizonMs = this.#horizonOf(batch);
    const hasBatches = this.#transactions.get(producerId);
    this.#transactions.delete(producerId);
    const endsSnapshotTransaction = this.#openAtBase?.delete(producerId) ?? true;
    if (hasBatches === true) return batch;
    if (deleteHorizonMs === undefined || hasBatches === false) {
      const record = this.#rewriter.open(batch);
      while (record.next()) this.#rewriter.keep();
      return this.#rewriter.canSetHorizon ? this.#buildWithHorizon() : batch;
    }
    if (!this.#hasExpired(deleteHorizonMs)) {
      this.#noteHorizon(deleteHorizonMs);
      return batch;
    }
    const isLast = batch.lastOffset === this.rules.lastOffset;
    return isLast || endsSnapshotTransaction || this.#holdsProducerEpoch(batch) ? batch : undefined;
  }

  /** Whether a marker is an active producer's last write, and so the only evidence that older epochs are fenced. */
  #holdsProducerEpoch(marker: RecordBatch): boolean {
    const entry = this.rules.producers.entry(marker.producerId);
    return entry?.epoch === marker.producerEpoch && (entry.batches.at(-1)?.lastOffset ?? -1) < marker.baseOffset;
  }

  /**
   * A horizon in a dirty batch was set by another replica or by a producer. It says nothing about when this replica
   * removed the records that the batch applies to, so the retention starts again.
   */
  #horizonOf(batch: RecordBatch): number | undefined {
    return batch.nextOffset <= this.rules.dirtyOffset ? batch.deleteHorizonMs : undefined;
  }

  #hasExpired(deleteHorizonMs: number | undefined): boolean {
    return this.rules.mayExpire && deleteHorizonMs !== undefined && deleteHorizonMs <= this.rules.nowMs;
  }

  #buildWithHorizon(): RecordBatch {
    const batch = this.#rewriter.build(this.rules.nowMs + this.rules.deleteRetentionMs);
    this.#noteHorizon(batch.baseTimestamp);
    return batch;
  }

  #noteHorizon(horizonMs: number): void {
    if (this.nextHorizonMs < 0 || horizonMs < this.nextHorizonMs) this.nextHorizonMs = Math.max(0, horizonMs);
  }
}
