import {
  ApiError,
  asError,
  invariant,
  offset,
  type Clock,
  type Crc32c,
  type Disk,
  type DiskFile,
  type Logger,
  type Offset,
} from '@trunkline/kernel';
import { readWhole, replaceFile } from '@trunkline/broker-log';
import {
  inventory,
  logName,
  prepareLogDirectory,
  readCleanEnd,
  removeCleanEnd,
  snapshotName,
  writeCleanEnd,
  type Inventory,
} from './metadata-files.js';
import type { MetadataLog, MetadataSink } from './metadata-log.js';
import { decodeBatch, encodeBatch } from './record-codec.js';
import type { MetadataRecord } from '../records.js';
import { scanLog, type Scanned } from './scan.js';
import { decodeSnapshot, encodeSnapshot } from './snapshot.js';

export interface DiskMetadataLogOptions {
  readonly disk: Disk;
  /** A dedicated directory, created if missing. The caller must lock it against other processes. */
  readonly dir: string;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
}

/**
 * The metadata log of a single-node cluster: record batches in one file, each synced before it is committed.
 *
 * Only one batch is in flight, so a crash can tear only the last one. Recovery truncates it, which is safe because it
 * was never acknowledged. Any other inconsistency is corruption, and the log refuses to open. A failed write or sync is
 * never retried: the log rejects all changes until the next start.
 */
export class DiskMetadataLog implements MetadataLog {
  readonly isReplicated = false;
  #file: DiskFile | undefined;
  #sink: MetadataSink | undefined;
  #baseOffset = 0;
  #endOffset = 0;
  #endByte = 0;
  #bytesSinceSnapshot = 0;
  #failed: ApiError | undefined;

  constructor(private readonly options: DiskMetadataLogOptions) {}

  get bytesSinceSnapshot(): number {
    return this.#bytesSinceSnapshot;
  }

  /** The offset of the next record. */
  get endOffset(): Offset {
    return offset(this.#endOffset);
  }

  async open(sink: MetadataSink): Promise<void> {
    const { disk, dir } = this.options;
    this.#sink = sink;
    await prepareLogDirectory(disk, dir);
    const found = await inventory(disk, dir);
    const restoredTo = await this.#restore(found, sink);
    const isNew = found.logs.length === 0 && restoredTo === 0;
    const base = isNew ? 0 : found.logs.findLast((logBase) => logBase <= restoredTo);
    if (base === undefined || found.logs.some((logBase) => logBase > restoredTo)) throw this.#gap(restoredTo, found);
    this.#baseOffset = base;
    this.#file = await disk.open(`${dir}/${logName(base)}`);
    if (isNew) await disk.syncDir(dir);
    await this.#replay(restoredTo, found.clean);
    if (found.clean) await removeCleanEnd(disk, dir);
    await this.#removeBelow(base, restoredTo);
  }

  async append(records: readonly MetadataRecord[]): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    const { crc32c, clock } = this.options;
    const { file, sink } = this.#opened;
    const bytes = encodeBatch(records, this.#endOffset, clock.nowMs(), crc32c);
    try {
      await file.write(this.#endByte, [bytes]);
      await file.sync();
    } catch (reason) {
      throw this.#fail(reason);
    }
    this.#endOffset += records.length;
    this.#endByte += bytes.byteLength;
    this.#bytesSinceSnapshot += bytes.byteLength;
    await sink.committed(records, this.endOffset);
  }

  async writeSnapshot(records: Iterable<MetadataRecord>): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    const { disk, dir, clock, crc32c } = this.options;
    const { file } = this.#opened;
    try {
      await replaceFile(disk, dir, snapshotName(this.#endOffset), encodeSnapshot(records, clock.nowMs(), crc32c));
      if (this.#baseOffset < this.#endOffset) {
        this.#file = await disk.open(`${dir}/${logName(this.#endOffset)}`);
        await disk.syncDir(dir);
        await file.close();
        this.#baseOffset = this.#endOffset;
        this.#endByte = 0;
      }
      this.#bytesSinceSnapshot = 0;
      await this.#removeBelow(this.#baseOffset, this.#endOffset);
    } catch (reason) {
      throw this.#fail(reason);
    }
  }

  /** Writes a marker with the log's end, so that the next start treats any other end as corruption. */
  async close(): Promise<void> {
    const { disk, dir } = this.options;
    const file = this.#file;
    if (file === undefined) return;
    this.#file = undefined;
    if (this.#failed === undefined) {
      this.#failed = new ApiError('KAFKA_STORAGE_ERROR', 'The metadata log is closed');
      const end = { baseOffset: this.#baseOffset, endOffset: this.#endOffset, endByte: this.#endByte };
      await writeCleanEnd(disk, dir, end);
    }
    await file.close();
  }

  get #opened(): { readonly file: DiskFile; readonly sink: MetadataSink } {
    invariant(this.#file !== undefined && this.#sink !== undefined, 'the metadata log is open');
    return { file: this.#file, sink: this.#sink };
  }

  #fail(reason: unknown): ApiError {
    const { dir, logger } = this.options;
    const message = `The metadata log in ${dir} accepts no writes until the broker is restarted: ${asError(reason).message}`;
    this.#failed ??= new ApiError('KAFKA_STORAGE_ERROR', message, { cause: reason });
    logger.error('the metadata log has failed; metadata is read-only until the broker is restarted', {
      dir,
      reason: asError(reason).message,
    });
    return this.#failed;
  }

  async #restore({ snapshots }: Inventory, sink: MetadataSink): Promise<number> {
    const at = snapshots.at(-1);
    if (at === undefined) return 0;
    const path = `${this.options.dir}/${snapshotName(at)}`;
    const records = await this.#orDamaged(path, async () =>
      decodeSnapshot(await readWhole(this.options.disk, path), this.options.crc32c),
    );
    await sink.restored(records, offset(at));
    return at;
  }

  async #replay(restoredTo: number, clean: boolean): Promise<void> {
    const { dir, crc32c } = this.options;
    const { file, sink } = this.#opened;
    const path = `${dir}/${logName(this.#baseOffset)}`;
    const bytes = await file.read(0, await file.size());
    const scanned = await this.#orDamaged(path, async () => {
      const found = scanLog(bytes, this.#baseOffset, crc32c);
      if (clean) await this.#checkCleanEnd(found);
      if (found.endOffset >= restoredTo) return found;
      throw new ApiError(
        'CORRUPT_MESSAGE',
        `it ends at offset ${found.endOffset}, before the snapshot at ${restoredTo}`,
      );
    });
    const last = scanned.batches.at(-1);
    if (!clean && last !== undefined) await rewrite(file, bytes, scanned.endByte - last.sizeBytes, scanned.endByte);
    for (const batch of scanned.batches) {
      if (batch.nextOffset <= restoredTo) continue;
      const records = await this.#orDamaged(path, async () => decodeBatch(batch));
      await sink.committed(records, batch.nextOffset);
      this.#bytesSinceSnapshot += batch.sizeBytes;
    }
    this.#endOffset = scanned.endOffset;
    this.#endByte = scanned.endByte;
    if (scanned.endByte < bytes.byteLength) await this.#truncateTornWrite(file, bytes.byteLength - scanned.endByte);
  }

  async #truncateTornWrite(file: DiskFile, tornBytes: number): Promise<void> {
    const { dir, logger } = this.options;
    logger.warn('metadata log: truncating a write that a crash interrupted', { dir, bytes: tornBytes });
    await file.truncate(this.#endByte);
    await file.sync();
  }

  /** Rejects a log whose end differs from its clean shutdown marker, since no write can have been torn. */
  async #checkCleanEnd({ endOffset, endByte }: Scanned): Promise<void> {
    const clean = await readCleanEnd(this.options.disk, this.options.dir);
    const same = clean.baseOffset === this.#baseOffset && clean.endOffset === endOffset && clean.endByte === endByte;
    if (same) return;
    const was = `offset ${clean.endOffset}, byte ${clean.endByte} of ${logName(clean.baseOffset)}`;
    throw new ApiError(
      'CORRUPT_MESSAGE',
      `it was shut down cleanly at ${was}, but is valid only up to byte ${endByte}`,
    );
  }

  async #removeBelow(baseOffset: number, snapshotOffset: number): Promise<void> {
    const { disk, dir } = this.options;
    const { logs, snapshots } = await inventory(disk, dir);
    const names = [
      ...logs.filter((base) => base < baseOffset).map(logName),
      ...snapshots.filter((at) => at < snapshotOffset).map(snapshotName),
    ];
    for (const name of names) await disk.remove(`${dir}/${name}`);
    if (names.length > 0) await disk.syncDir(dir);
  }

  async #orDamaged<T>(path: string, read: () => Promise<T>): Promise<T> {
    try {
      return await read();
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      const advice = 'Restore the directory from a backup; without it the broker does not support its topics';
      throw new ApiError('KAFKA_STORAGE_ERROR', `${path} is damaged: ${reason.detail}. ${advice}`, { cause: reason });
    }
  }

  #gap(restoredTo: number, { logs }: Inventory): ApiError {
    const existing = logs.length === 0 ? 'there is none' : `there are ${logs.map(logName).join(', ')}`;
    const message = `${this.options.dir}: the log from offset ${restoredTo} is missing (${existing}). Restore it from a backup`;
    return new ApiError('KAFKA_STORAGE_ERROR', message);
  }
}

/**
 * Writes and syncs the last batch again, because it may not be on disk. After a failed sync the kernel marks the pages
 * clean, so a sync alone would write nothing (Rebello et al., ATC 2020).
 */
async function rewrite(file: DiskFile, bytes: Uint8Array, from: number, until: number): Promise<void> {
  await file.write(from, [bytes.subarray(from, until)]);
  await file.sync();
}
