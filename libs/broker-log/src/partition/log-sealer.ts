import type { Offset } from '@trunkline/kernel';
import type { LogCheckpoints } from './log-checkpoints.js';
import type { LogWriter } from './log-writer.js';
import type { Segment } from '../segment/segment.js';
import type { SegmentChain } from '../segment/segment-chain.js';
import type { PartitionTransactions } from '../transactions/partition-transactions.js';

/** Writes what lets the next start skip a scan: indexes, producer snapshots and the recovery point, in that order. */
export class LogSealer {
  constructor(
    private readonly chain: SegmentChain,
    private readonly writer: LogWriter,
    private readonly checkpoints: LogCheckpoints,
    private readonly transactions: Pick<PartitionTransactions, 'writeIndex'>,
    /** Where the log ended when it was opened, as long as the files of its last clean close still describe it. */
    private checkpointedEnd: Offset | undefined,
  ) {}

  /** The log was rolled or truncated, so the files of its last clean close are outdated even if its end is the same. */
  invalidate(): void {
    this.checkpointedEnd = undefined;
  }

  /** Makes a rolled segment, its indexes and the producer state at its `end` durable. */
  async seal(segment: Segment, end: Offset, snapshot: Uint8Array): Promise<void> {
    await this.writer.flush(end);
    if (!this.chain.all.includes(segment)) return;
    await this.writer.trim(segment);
    await segment.writeIndexes();
    await this.transactions.writeIndex(segment, end);
    await this.checkpoints.writeSnapshot(end, snapshot);
    segment.sealed = true;
    await this.advanceRecoveryPoint();
    segment.unloadIndexes();
  }

  /** Prepares a clean close of a log that ends at `end`. An unchanged log needs at most its epochs written. */
  async close(end: Offset, snapshot: () => Uint8Array): Promise<void> {
    if (this.checkpointedEnd === end) return this.checkpoints.writeEpochs();
    await this.writer.flush(end);
    await this.writer.trim(this.chain.active);
    await this.chain.active.writeIndexes();
    await this.transactions.writeIndex(this.chain.active, end);
    await this.checkpoints.writeSnapshot(end, snapshot());
    await this.checkpoints.writeEpochs();
    await this.#writeRecoveryPoint(end);
    await this.checkpoints.removeMarkerGuard();
  }

  async advanceRecoveryPoint(): Promise<void> {
    const { sealedEnd, active } = this.chain;
    const end = sealedEnd === active.baseOffset ? this.writer.syncedEnd : sealedEnd;
    if (end <= this.checkpoints.recoveryPoint) return;
    await this.checkpoints.writeEpochs(); // What lies below the recovery point may never be read for them again.
    await this.#writeRecoveryPoint(end);
  }

  /**
   * The recovery point replaces the markers below it. Their removal needs no sync of its own: the loader ignores them,
   * and lowering the recovery point syncs the directory.
   */
  async #writeRecoveryPoint(end: Offset): Promise<void> {
    await this.checkpoints.writeRecoveryPoint(end);
    const covered = this.chain.all.filter(({ baseOffset, marker }) => baseOffset < end && marker.exists);
    for (const { marker } of covered) await marker.remove();
  }
}
