import { asError, type Offset } from '@trunkline/kernel';
import { batchesIn, endTransactionMarkerOf } from '@trunkline/kafka-records';
import { readWhole, replaceFile } from '../files/checkpoint-file.js';
import { fileName, offsetOfName, SUFFIX } from '../files/log-files.js';
import type { LogRead } from '../log.js';
import type { LogOptions } from '../log-options.js';
import { storageError } from '../partition/log-writer.js';
import { snapshotsIn } from '../producers/producer-restore.js';
import { decodeSnapshot, openTransactionsOf } from '../producers/producer-snapshot.js';
import type { ReadRange } from '../segment/segment-read.js';
import { decodeIndexFile, encodeIndexFile, type SegmentAborts, type SegmentExtent } from './index-file.js';
import { TransactionTracker } from './transaction-tracker.js';

const SCAN_STEP_BYTES = 256 * 1024;

/** The access to a log's directory that an {@link IndexStore} needs. */
export interface IndexFiles {
  /** Reads verified batches from the segment files, and reports damage as any read does. */
  read(range: ReadRange): Promise<LogRead>;
  /** Runs a task while no file of the log is removed: opening a file that has just been removed would create it. */
  exclusively<T>(task: () => Promise<T>): Promise<T>;
}

/** Reads, writes and rebuilds the aborted-transaction index files of a log. */
export class IndexStore {
  constructor(
    private readonly options: Pick<LogOptions, 'disk' | 'dir' | 'crc32c' | 'logger'>,
    private readonly files: IndexFiles,
  ) {}

  /** Returns undefined unless the file of the segment at `base` is readable, intact and describes exactly `extent`. */
  async load(base: Offset, extent: SegmentExtent): Promise<SegmentAborts | undefined> {
    const { disk, dir, crc32c, logger } = this.options;
    const name = fileName(base, SUFFIX.transactions);
    const read = async (): Promise<Uint8Array | undefined> =>
      (await disk.list(dir)).includes(name) ? readWhole(disk, `${dir}/${name}`) : undefined;
    const bytes = await this.files.exclusively(read).catch(() => undefined); // The rebuild reports a failing disk.
    const found = bytes && decodeIndexFile(bytes, extent, crc32c);
    if (found === 'damaged') {
      logger.warn('an index of aborted transactions is damaged and is rebuilt', { file: `${dir}/${name}` });
    }
    return typeof found === 'string' ? undefined : found;
  }

  /** Writes a file without syncing the directory. Call it from the log's maintenance queue. */
  write(base: Offset, aborts: SegmentAborts, extent: SegmentExtent): Promise<void> {
    const { disk, dir, crc32c } = this.options;
    return replaceFile(disk, dir, fileName(base, SUFFIX.transactions), encodeIndexFile(aborts, extent, crc32c), false);
  }

  /** Saves a rebuilt index in the background if `isCurrent` still holds. A failure only costs another rebuild. */
  writeLater(base: Offset, aborts: SegmentAborts, extent: SegmentExtent, isCurrent: () => boolean): void {
    const { dir, logger } = this.options;
    this.files
      .exclusively(async () => (isCurrent() ? this.write(base, aborts, extent) : undefined))
      .catch((reason: unknown) => {
        logger.warn('could not save a rebuilt index of aborted transactions', { dir, why: asError(reason).message });
      });
  }

  /** Durably removes the files of the segments from `base` on. Call it from the log's maintenance queue. */
  async removeFrom(base: Offset): Promise<void> {
    const { disk, dir } = this.options;
    const names = (await disk.list(dir)).filter((name) => (offsetOfName(name, SUFFIX.transactions) ?? -1) >= base);
    for (const name of names) await disk.remove(`${dir}/${name}`);
    if (names.length > 0) await disk.syncDir(dir);
  }

  /**
   * Rebuilds the entries with markers from `base` up to `until` by reading the log. It starts at the newest valid
   * producer snapshot that is not after `base`, or else at `firstBase`, where the log's files begin. Returns undefined
   * if the batches end early, because the log changed meanwhile.
   */
  async rebuild(firstBase: Offset, base: Offset, until: number): Promise<SegmentAborts | undefined> {
    const tracker = new TransactionTracker();
    let from = await this.files
      .exclusively(() => this.#restore(tracker, firstBase, base))
      .catch((reason: unknown) => Promise.reject(storageError(asError(reason))));
    while (from < until) {
      const { chunks, nextOffset } = await this.files.read({
        from,
        until,
        bytesMax: SCAN_STEP_BYTES,
        atLeastOne: true,
      });
      if (nextOffset <= from) return undefined;
      for (const batch of chunks.flatMap((chunk) => [...batchesIn(chunk)])) {
        if (!batch.isTransactional || !batch.hasProducerId) continue;
        const marker = batch.isControl ? endTransactionMarkerOf(batch) : undefined;
        if (!batch.isControl) tracker.wrote(batch.producerId, batch.baseOffset);
        else if (marker !== undefined) tracker.ended(batch.producerId, batch.lastOffset, marker.type === 'ABORT');
      }
      from = nextOffset;
      tracker.aborted = tracker.aborted.since(Math.min(from, base));
    }
    return { table: tracker.aborted.since(base), stableOffset: tracker.stableOffsetAt(until) };
  }

  /** Gives `tracker` the transactions that were open at a snapshot, and returns the snapshot's offset. */
  async #restore(tracker: TransactionTracker, firstBase: Offset, base: Offset): Promise<number> {
    const { disk, dir, crc32c } = this.options;
    for (const at of snapshotsIn(await disk.list(dir)).toReversed()) {
      if (at > base || at < firstBase) continue;
      const snapshot = decodeSnapshot(await readWhole(disk, `${dir}/${fileName(at, SUFFIX.producers)}`), crc32c);
      if (snapshot === undefined) continue;
      tracker.reset(at, openTransactionsOf(snapshot.entries));
      return at;
    }
    tracker.reset(firstBase);
    return firstBase;
  }
}
