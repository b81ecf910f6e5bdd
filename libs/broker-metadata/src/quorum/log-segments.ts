import {
  ApiError,
  asError,
  epoch,
  invariant,
  offset,
  type Crc32c,
  type Disk,
  type DiskFile,
  type Logger,
} from '@trunkline/kernel';
import type { ControlRecord, LogBatch, SnapshotId } from '@trunkline/broker-raft';
import type { RecordBatch } from '@trunkline/kafka-records';
import { inventory, logName, noteTorn } from '../storage/metadata-files.js';
import { scanLog, validPrefix, type Scanned } from '../storage/scan.js';
import { controlOf } from './control-batches.js';

interface Segment {
  readonly baseOffset: number;
  readonly file: DiskFile;
  endByte: number;
}

interface Entry {
  readonly baseOffset: number;
  readonly count: number;
  readonly epoch: number;
  readonly control: ControlRecord | undefined;
  readonly segment: Segment;
  readonly at: number;
  readonly sizeBytes: number;
  /** Cached for the newest batches, which followers fetch soon after the append. */
  bytes: Uint8Array | undefined;
}

export interface LogSegmentsOptions {
  readonly disk: Disk;
  readonly dir: string;
  readonly crc32c: Crc32c;
  readonly logger: Logger;
  /** Whether other voters exist. If so, corrupt records are truncated and fetched again; otherwise opening fails. */
  readonly canRepair: boolean;
  /** Called before a corrupt log is truncated, so that the need for repair survives a crash. */
  readonly onDamage: () => Promise<void>;
}

const CACHE_BYTES_MAX = 8 * 1024 * 1024;

/**
 * The batches of a replicated log, in `NNN.log` files named by their first offset. A new file starts after each
 * snapshot, so that older files can be deleted.
 */
export class LogSegments {
  #segments: Segment[] = [];
  #entries: Entry[] = [];
  #cachedBytes = 0;
  #firstCached = 0;
  #rolls = false;
  #epochMax: number | undefined;
  /** Acknowledged records were corrupt and have been truncated. */
  isDamaged = false;
  /**
   * The log ended in an incomplete batch, which this start or an earlier one truncated. The cause is a crash, or
   * corruption at the very end.
   */
  wasTorn = false;

  constructor(private readonly options: LogSegmentsOptions) {}

  /** The base offset of the first segment, or undefined if there is none. */
  get firstOffset(): number | undefined {
    return this.#segments[0]?.baseOffset;
  }

  get endOffset(): number {
    const last = this.#entries.at(-1);
    return last === undefined ? (this.#segments.at(-1)?.baseOffset ?? 0) : last.baseOffset + last.count;
  }

  /** All batches, without their bytes. */
  get batches(): readonly Omit<Entry, 'bytes'>[] {
    return this.#entries;
  }

  /** Whether the log matches a snapshot: it contains the snapshot's last record, or starts right after it. */
  continues({ endOffset, epoch: of }: SnapshotId): boolean {
    const at = this.#entryOf(endOffset - 1);
    const last = this.#entries[at];
    if (last === undefined) return this.endOffset === endOffset;
    if (last.baseOffset >= endOffset) return last.baseOffset === endOffset && last.epoch >= of;
    return last.baseOffset + last.count === endOffset && last.epoch === of;
  }

  /** Returns the size of the batches from an offset on. Called for every committed batch. */
  bytesFrom(from: number): number {
    const first = this.#entries[this.#entryOf(from)];
    if (first === undefined) return 0;
    const later = this.#segments.filter(({ baseOffset }) => baseOffset > first.segment.baseOffset);
    return later.reduce((sum, { endByte }) => sum + endByte, first.segment.endByte - first.at);
  }

  /**
   * Reads the segments and truncates a torn end. Other corruption rejects with KAFKA_STORAGE_ERROR unless it can be
   * repaired.
   *
   * @param epochMax The epoch in the hard state. It is stored before any append, so no valid batch has a later one.
   */
  async open(epochMax?: number): Promise<void> {
    const { disk, dir } = this.options;
    this.#epochMax = epochMax;
    const { logs, tornAt } = await inventory(disk, dir);
    for (const [at, baseOffset] of logs.entries()) {
      if (at > 0 && baseOffset !== this.endOffset) {
        await this.#damaged(`${dir}: the log from offset ${this.endOffset} to ${baseOffset} is missing`);
      }
      if (this.isDamaged) return await this.#setAside(logs.slice(at));
      await this.#openSegment(baseOffset, at === logs.length - 1);
    }
    this.wasTorn ||= tornAt.includes(this.endOffset);
  }

  async append(batches: readonly LogBatch[]): Promise<void> {
    const first = batches[0];
    if (first === undefined) return;
    invariant(this.#segments.length === 0 || first.baseOffset === this.endOffset, 'batches have consecutive offsets');
    if (this.#rolls || this.#segments.length === 0) await this.#roll(first.baseOffset);
    const segment = this.#segments.at(-1)!;
    const from = segment.endByte;
    await segment.file.write(from, batches.map(({ bytes }) => bytes)); // prettier-ignore
    for (const batch of batches) this.#put(batch, segment, batch.bytes);
  }

  /** Syncs everything that was appended before the call. */
  async sync(): Promise<void> {
    await this.#segments.at(-1)?.file.sync();
  }

  /** Reads complete batches, from the one that contains `from` up to `until` or `bytesMax`. Returns at least one. */
  async read(from: number, until: number, bytesMax: number): Promise<LogBatch[]> {
    const batches: LogBatch[] = [];
    let bytes = 0;
    for (let at = this.#entryOf(from); at < this.#entries.length; at++) {
      const entry = this.#entries[at]!;
      if (entry.baseOffset >= until || (batches.length > 0 && bytes + entry.sizeBytes > bytesMax)) break;
      bytes += entry.sizeBytes;
      const content = entry.bytes ?? (await this.#readVerified(entry));
      batches.push({
        baseOffset: offset(entry.baseOffset),
        epoch: epoch(entry.epoch),
        count: entry.count,
        bytes: content,
        ...(entry.control !== undefined && { control: entry.control }),
      });
    }
    return batches;
  }

  /** Durable when it resolves. */
  async truncateTo(endOffset: number): Promise<void> {
    const cut = this.#entries.findIndex(({ baseOffset, count }) => baseOffset + count > endOffset);
    if (cut === -1) return;
    const { segment, at, baseOffset } = this.#entries[cut]!;
    invariant(baseOffset === endOffset, 'a log is truncated at a batch boundary');
    this.#entries.length = cut;
    this.#recountCache();
    const removed = this.#segments.filter((each) => each.baseOffset > segment.baseOffset);
    this.#segments = this.#segments.filter((each) => each.baseOffset <= segment.baseOffset);
    segment.endByte = at;
    for (const each of removed.toReversed()) await this.#remove(each);
    await segment.file.truncate(at);
    await segment.file.sync();
  }

  /** Makes the next batch start a new file. */
  roll(): void {
    this.#rolls = this.#entries.length > 0;
  }

  /** Removes the files whose batches are all below `startOffset`. */
  async removeBelow(startOffset: number): Promise<void> {
    const keep = this.#segments.findLastIndex(({ baseOffset }) => baseOffset <= startOffset);
    if (keep <= 0) return;
    const removed = this.#segments.splice(0, keep);
    const first = this.#segments[0]!.baseOffset;
    this.#entries = this.#entries.filter(({ baseOffset }) => baseOffset >= first);
    this.#recountCache();
    for (const each of removed) await this.#remove(each);
  }

  /**
   * Removes all files, last first, so that the files a crash leaves are still recognised as not matching the snapshot.
   */
  async clear(): Promise<void> {
    const removed = this.#segments.splice(0);
    this.#entries = [];
    this.#recountCache();
    for (const each of removed.toReversed()) await this.#remove(each);
  }

  async close(): Promise<void> {
    for (const { file } of this.#segments.splice(0)) await file.close();
  }

  async #readVerified(entry: Entry): Promise<Uint8Array> {
    const { segment, at, sizeBytes, baseOffset } = entry;
    const bytes = await segment.file.read(at, sizeBytes);
    const [batch] = validPrefix(bytes, baseOffset, this.options.crc32c).batches;
    if (batch?.sizeBytes === sizeBytes && batch.leaderEpoch === entry.epoch) return bytes;
    if (!this.#entries.includes(entry)) return bytes; // Truncated during the read: this is not damage.
    const path = `${this.options.dir}/${logName(segment.baseOffset)}`;
    const message = `${path} is damaged at byte ${at} (offset ${baseOffset}): the batch is not the one that was written`;
    this.options.logger.error(message);
    throw new ApiError('KAFKA_STORAGE_ERROR', message);
  }

  async #openSegment(baseOffset: number, isLast: boolean): Promise<void> {
    const { disk, dir } = this.options;
    const path = `${dir}/${logName(baseOffset)}`;
    const file = await disk.open(path);
    const bytes = await file.read(0, await file.size());
    const segment: Segment = { baseOffset, file, endByte: 0 };
    this.#segments.push(segment);
    const { batches, endByte } = await this.#scan(bytes, baseOffset, isLast, path);
    for (const batch of batches) this.#putValidated(batch, segment);
    this.wasTorn = endByte < bytes.byteLength && !this.isDamaged;
    if (this.wasTorn) await noteTorn(disk, dir, this.endOffset);
    if (endByte < bytes.byteLength) await file.truncate(endByte);
    // Rewrite the segment: after a failed sync the kernel marks its pages clean, and a sync alone would write nothing.
    if (isLast && endByte > 0) await file.write(0, [bytes.subarray(0, endByte)]);
    if (isLast || endByte < bytes.byteLength) await file.sync();
  }

  async #scan(bytes: Uint8Array, baseOffset: number, isLast: boolean, path: string): Promise<Scanned> {
    const { crc32c } = this.options;
    try {
      const scanned = scanLog(bytes, baseOffset, crc32c, { areSeveralInFlight: true, epochMax: this.#epochMax });
      if (isLast || scanned.endByte === bytes.byteLength) return scanned;
      throw new ApiError('CORRUPT_MESSAGE', `it ends early, at byte ${scanned.endByte}, and other files follow it`);
    } catch (reason) {
      await this.#damaged(`${path} is damaged: ${asError(reason).message}`);
      return validPrefix(bytes, baseOffset, crc32c, this.#epochMax);
    }
  }

  /** Reports corruption. It is called before any file is changed. */
  async #damaged(message: string): Promise<void> {
    const { logger, canRepair, onDamage } = this.options;
    if (!canRepair) throw new ApiError('KAFKA_STORAGE_ERROR', message);
    logger.error(`${message}; the following records will be fetched from the other voters again`);
    this.isDamaged = true;
    await onDamage();
  }

  /** Renames the files that follow the corruption to `*.damaged`. */
  async #setAside(bases: readonly number[]): Promise<void> {
    const { disk, dir } = this.options;
    for (const base of bases) await disk.rename(`${dir}/${logName(base)}`, `${dir}/${logName(base)}.damaged`);
    await disk.syncDir(dir);
  }

  async #roll(baseOffset: number): Promise<void> {
    const { disk, dir } = this.options;
    await this.#segments.at(-1)?.file.sync(); // Later syncs cover only the new file.
    const file = await disk.open(`${dir}/${logName(baseOffset)}`);
    await file.truncate(0);
    await disk.syncDir(dir);
    this.#segments.push({ baseOffset, file, endByte: 0 });
    this.#rolls = false;
  }

  #putValidated(batch: RecordBatch, segment: Segment): void {
    const { baseOffset, recordCount: count, leaderEpoch, bytes } = batch;
    const control = controlOf(batch);
    this.#put(
      { baseOffset, count, epoch: epoch(leaderEpoch), ...(control !== undefined && { control }) },
      segment,
      bytes,
    );
  }

  #put(batch: Omit<LogBatch, 'bytes'>, segment: Segment, bytes: Uint8Array): void {
    const { byteLength: sizeBytes } = bytes;
    const { baseOffset, count, control } = batch;
    this.#entries.push({
      baseOffset,
      count,
      epoch: batch.epoch,
      control,
      segment,
      at: segment.endByte,
      sizeBytes,
      bytes,
    });
    segment.endByte += sizeBytes;
    this.#cachedBytes += sizeBytes;
    while (this.#cachedBytes > CACHE_BYTES_MAX && this.#firstCached < this.#entries.length - 1) {
      const entry = this.#entries[this.#firstCached++]!;
      this.#cachedBytes -= entry.bytes?.byteLength ?? 0;
      entry.bytes = undefined;
    }
  }

  /** Recounts the cached bytes after entries were removed. */
  #recountCache(): void {
    const first = this.#entries.findIndex(({ bytes }) => bytes !== undefined);
    this.#firstCached = first === -1 ? this.#entries.length : first;
    this.#cachedBytes = this.#entries.reduce((sum, { bytes }) => sum + (bytes?.byteLength ?? 0), 0);
  }

  /** Returns the index of the entry that contains an offset, or of the first entry after it. */
  #entryOf(wanted: number): number {
    let [low, high] = [0, this.#entries.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { baseOffset, count } = this.#entries[middle]!;
      if (baseOffset + count > wanted) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Removes one file durably. If several removals shared a sync, a crash could persist any subset and leave a gap. */
  async #remove({ baseOffset, file }: Segment): Promise<void> {
    const { disk, dir } = this.options;
    await file.close();
    await disk.remove(`${dir}/${logName(baseOffset)}`);
    await disk.syncDir(dir);
  }
}
