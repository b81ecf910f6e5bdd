import { ApiError, byteLength, type Crc32c, type Disk, type DiskFile, type Offset } from '@trunkline/kernel';
import { BATCH_HEADER_BYTES, batchesIn, batchMaxTimestampAt, type RecordBatch } from '@trunkline/kafka-records';
import { readWhole, replaceFile } from '../files/checkpoint-file.js';
import { fileName, SUFFIX } from '../files/log-files.js';
import { OffsetIndex } from './offset-index.js';
import { Padding } from './padding.js';
import { TimeIndex } from './time-index.js';
import { WrittenMarker } from './written-marker.js';

const READ_CHUNK_BYTES = 1024 * 1024;

/** One file of batches with its offset and time indexes. Only the last segment of a log, the active one, is written. */
export class Segment {
  /** The bytes appended, including those not yet written. */
  sizeBytes = 0;
  /** The largest timestamp, and the last offset of the first batch that has it. -1 if no record has a timestamp. */
  maxTimestamp = -1;
  maxTimestampOffset = -1;
  /** The largest timestamp of the first batch, from which `segment.ms` counts. -1 if there is none. */
  firstTimestamp = -1;
  /** For records without timestamps, `segment.ms` counts from `createdAtMs` and `retention.ms` from `modifiedAtMs`. */
  createdAtMs: number;
  modifiedAtMs: number;
  /** Whether the indexes are durable, so that a restart does not have to scan the segment. */
  sealed = false;
  readonly marker: WrittenMarker;
  padding: Padding = new Padding();
  #offsets: OffsetIndex | undefined;
  #times: TimeIndex | undefined;
  #indexedUpTo = 0;
  #file: DiskFile | undefined;
  #opening: Promise<DiskFile> | undefined;
  readonly #indexReads = new Set<Promise<Uint8Array>>();
  #users = 0;
  #usedRecently = false;
  /** Whether the directory entry may not be durable yet. */
  #isNew = false;
  #closed = false;

  private constructor(
    readonly disk: Disk,
    readonly dir: string,
    readonly baseOffset: Offset,
    nowMs: number,
  ) {
    this.createdAtMs = nowMs;
    this.modifiedAtMs = nowMs;
    this.marker = new WrittenMarker(disk, dir, baseOffset);
  }

  /**
   * Creates an empty segment. The file is created in the background, and `ready` reports the result. Its directory
   * entry is durable only after the first `sync`, because the disk may spend seconds flushing the previous segment and
   * writes should not wait for that. If `after` is given, the file is created only once it has resolved.
   */
  static create(disk: Disk, dir: string, baseOffset: Offset, nowMs: number, after?: Promise<void>): Segment {
    const segment = new Segment(disk, dir, baseOffset, nowMs);
    segment.resetIndexes();
    segment.#opening = after?.then(() => segment.#createFile()) ?? segment.#createFile();
    segment.#opening.catch(() => {}); // The writer awaits it and handles the failure.
    return segment;
  }

  /** Creates an empty segment whose files the caller writes, and puts in place before the segment is read. */
  static withoutFile(disk: Disk, dir: string, baseOffset: Offset, nowMs: number): Segment {
    const segment = new Segment(disk, dir, baseOffset, nowMs);
    segment.resetIndexes();
    return segment;
  }

  /** Opens an existing segment. Only its size and modification time are read. */
  static async find(disk: Disk, dir: string, baseOffset: Offset, nowMs: number): Promise<Segment> {
    const segment = new Segment(disk, dir, baseOffset, nowMs);
    const file = await segment.ready();
    segment.sizeBytes = await file.size();
    segment.modifiedAtMs = Math.min(nowMs, (await file.modifiedAtMs?.()) ?? nowMs);
    if (segment.sizeBytes > 0) segment.createdAtMs = segment.modifiedAtMs; // The best available estimate.
    return segment;
  }

  get path(): string {
    return `${this.dir}/${fileName(this.baseOffset, SUFFIX.log)}`;
  }
  get indexPath(): string {
    return `${this.dir}/${fileName(this.baseOffset, SUFFIX.offsets)}`;
  }
  /** The open file, for synchronous writes. Undefined while the file is being created. */
  get openFile(): DiskFile | undefined {
    return this.#file;
  }
  /** Whether zeros will remain in the file once every appended batch is written. */
  get isPadded(): boolean {
    return this.padding.end > this.sizeBytes;
  }
  get indexBytes(): number {
    return Math.max(this.#offsets?.sizeBytes ?? 0, this.#times?.sizeBytes ?? 0);
  }

  /** Clears both indexes before a scan from the start of the file. */
  resetIndexes(): void {
    this.#offsets = new OffsetIndex(this.baseOffset);
    this.#times = new TimeIndex(this.baseOffset);
    this.#indexedUpTo = 0;
    this.maxTimestamp = -1;
    this.maxTimestampOffset = -1;
    this.firstTimestamp = -1;
  }

  ready(): Promise<DiskFile> {
    if (this.#closed) return Promise.reject(segmentRemovedError(this.path));
    if (this.#file !== undefined) return Promise.resolve(this.#file);
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /** Updates the indexes and timestamps for a batch that is, or will be, at `position`. */
  indexBatch(batch: RecordBatch, position: number, indexIntervalBytes: number): void {
    const { maxTimestamp, lastOffset, sizeBytes } = batch;
    if (position === 0) this.firstTimestamp = maxTimestamp;
    if (maxTimestamp > this.maxTimestamp) {
      this.maxTimestamp = maxTimestamp;
      this.maxTimestampOffset = lastOffset;
    }
    if (position - this.#indexedUpTo >= indexIntervalBytes) {
      this.#offsets!.append(batch.baseOffset, position);
      this.#times!.append(this.maxTimestamp, this.maxTimestampOffset);
      this.#indexedUpTo = position + sizeBytes;
    }
  }

  async offsets(): Promise<OffsetIndex> {
    this.#offsets ??= OffsetIndex.decode(this.baseOffset, await this.#readIndex(SUFFIX.offsets), this.sizeBytes);
    if (this.#offsets === undefined)
      throw new ApiError('KAFKA_STORAGE_ERROR', `the offset index of ${this.path} is corrupt`);
    return this.#offsets;
  }

  async times(): Promise<TimeIndex> {
    this.#times ??= TimeIndex.decode(this.baseOffset, await this.#readIndex(SUFFIX.times));
    if (this.#times === undefined)
      throw new ApiError('KAFKA_STORAGE_ERROR', `the time index of ${this.path} is corrupt`);
    return this.#times;
  }

  /** Loads the index files, so that no scan is needed. Returns false if they are missing or invalid. */
  async loadIndexes(names: ReadonlySet<string>): Promise<boolean> {
    const wanted = [fileName(this.baseOffset, SUFFIX.offsets), fileName(this.baseOffset, SUFFIX.times)];
    if (!wanted.every((name) => names.has(name))) return false;
    try {
      await this.offsets();
      const last = (await this.times()).last;
      this.maxTimestamp = last?.timestampMs ?? -1;
      this.maxTimestampOffset = last?.offset ?? -1;
      return true;
    } catch (reason) {
      if (reason instanceof ApiError) return false;
      throw reason;
    }
  }

  /**
   * Finds the end offset by reading from the last index entry to the end of the file. Returns undefined if the indexes
   * do not match the file or a checksum is wrong.
   */
  async endByIndex(crc32c: Crc32c): Promise<Offset | undefined> {
    const last = (await this.offsets()).last ?? { offset: this.baseOffset, position: 0 };
    let next: number = last.offset;
    let end = last.position;
    try {
      for await (const { batch, position } of this.#batchesFrom(last.position)) {
        const fits = end > last.position || last.position === 0 ? batch.baseOffset >= next : batch.baseOffset === next;
        if (!fits || !batch.checksumHolds(crc32c)) return undefined;
        if (batch.maxTimestamp > this.maxTimestamp) return undefined; // Retention would delete the segment early.
        next = batch.nextOffset;
        end = position + batch.sizeBytes;
      }
    } catch (reason) {
      if (reason instanceof ApiError) return undefined;
      throw reason;
    }
    if (end !== this.sizeBytes) return undefined;
    return next as Offset;
  }

  /** Prepares for appends, after the indexes were loaded and `endByIndex` found the end. */
  async resume(): Promise<void> {
    this.#indexedUpTo = this.sizeBytes;
    const header = await this.readAt(0, BATCH_HEADER_BYTES);
    if (header.byteLength === BATCH_HEADER_BYTES) this.firstTimestamp = batchMaxTimestampAt(header, 0);
  }

  /** Frees the indexes of a sealed segment. They are reloaded on demand. */
  unloadIndexes(): void {
    if (!this.sealed) return;
    this.#offsets = undefined;
    this.#times = undefined;
  }

  /** Frees the indexes and the file handle of a sealed segment that has not been used since the last call. */
  async releaseIfIdle(): Promise<void> {
    const idle = !this.#usedRecently && this.#users === 0;
    this.#usedRecently = false;
    if (!this.sealed || !idle) return;
    this.unloadIndexes();
    await this.#closeFile();
  }

  /** Writes both indexes. The caller has synced the content, and syncs the directory. */
  async writeIndexes(): Promise<void> {
    this.#times!.append(this.maxTimestamp, this.maxTimestampOffset);
    const { disk, dir, baseOffset } = this;
    await replaceFile(disk, dir, fileName(baseOffset, SUFFIX.offsets), this.#offsets!.encode(), false);
    await replaceFile(disk, dir, fileName(baseOffset, SUFFIX.times), this.#times!.encode(), false);
  }

  /** Reads `length` bytes at `position`, or fewer at the end of the file. */
  readAt(position: number, length: number): Promise<Uint8Array> {
    return this.#using((file) => file.read(position, length));
  }

  /** Yields the unverified batches from byte `from` to the last complete one in the file. */
  async *#batchesFrom(from: number): AsyncGenerator<{ batch: RecordBatch; position: number }> {
    let position = from;
    let length = READ_CHUNK_BYTES;
    while (position < this.sizeBytes) {
      const bytes = await this.readAt(position, Math.min(length, this.sizeBytes - position));
      const start = position;
      for (const batch of batchesIn(bytes)) {
        yield { batch, position };
        position += batch.sizeBytes;
      }
      if (position === start && bytes.byteLength < length) return;
      length = position === start ? length * 4 : READ_CHUNK_BYTES;
    }
  }

  /** Makes the directory entry durable, and then creates the marker. Call it before the first `sync`. */
  markWritten(): Promise<void> {
    return this.marker.create(() => this.syncName());
  }

  /** Makes the content, the directory entry and the marker durable. Does nothing if the segment has been removed. */
  async sync(): Promise<void> {
    if (!this.#closed) await this.#using((file) => file.sync());
    await this.marker.durable;
  }

  /** Writes at `position`, and then does what `sync` does. */
  async writeAndSync(position: number, chunks: readonly Uint8Array[], mayPad: boolean): Promise<void> {
    const end = position + byteLength(chunks);
    if (mayPad && this.padding.plan(position, end))
      await this.#using((file) => this.padding.write(file, position, end));
    await this.#using(
      (file) => file.writeAndSync?.(position, chunks) ?? file.write(position, chunks).then(() => file.sync()),
    );
    await this.marker.durable;
  }

  /** Durably removes the padding. No write or sync may be running; see `LogWriter.trim`. */
  async trim(): Promise<void> {
    const { isPadded, sizeBytes } = this;
    if (isPadded) await this.#using((file) => this.padding.trim(file, sizeBytes));
  }

  /** Closes the segment and removes its files. The caller syncs the directory. */
  async remove(): Promise<void> {
    await this.close();
    const { disk, dir, marker } = this;
    if (marker.exists) await marker.remove().then(() => disk.syncDir(dir));
    for (const suffix of Object.values(SUFFIX)) await disk.remove(`${dir}/${fileName(this.baseOffset, suffix)}`);
  }

  /** Makes the directory entry durable. */
  async syncName(): Promise<void> {
    await this.ready();
    if (!this.#isNew) return;
    await this.disk.syncDir(this.dir);
    this.#isNew = false;
  }

  /**
   * Makes the data that an earlier process wrote from `position` on durable. The data is rewritten first, because after
   * a failed sync the kernel marks the pages clean and another sync would not write them (Rebello et al., ATC 2020).
   */
  async rewriteAndSync(position: number): Promise<void> {
    const file = await this.ready();
    for (let at = position; at < this.sizeBytes; at += READ_CHUNK_BYTES) {
      await file.write(at, [await file.read(at, Math.min(READ_CHUNK_BYTES, this.sizeBytes - at))]);
    }
    await file.sync();
  }

  /** Truncates the file and syncs it, so that a crash cannot leave old bytes next to later appends. */
  async truncate(position: number): Promise<void> {
    const file = await this.ready();
    await file.truncate(position);
    await file.sync();
    this.sizeBytes = position;
    this.padding = new Padding();
    this.#indexedUpTo = Math.min(this.#indexedUpTo, position);
  }

  /**
   * Closes the file once it is no longer in use. When this resolves, none of the segment's files is being opened or
   * will be, so they can be removed without a reader recreating an empty one.
   */
  async close(): Promise<void> {
    this.#closed = true;
    if (this.#users === 0) await this.#closeFile();
    else await this.#opening?.catch(() => {});
    await this.marker.durable?.catch(() => {});
    if (this.#indexReads.size > 0) await Promise.allSettled(this.#indexReads);
  }

  async #readIndex(suffix: typeof SUFFIX.offsets | typeof SUFFIX.times): Promise<Uint8Array> {
    if (this.#closed) throw segmentRemovedError(this.path);
    const reading = readWhole(this.disk, `${this.dir}/${fileName(this.baseOffset, suffix)}`);
    this.#indexReads.add(reading);
    try {
      return await reading;
    } finally {
      this.#indexReads.delete(reading);
    }
  }

  async #using<T>(work: (file: DiskFile) => Promise<T>): Promise<T> {
    this.#users += 1;
    this.#usedRecently = true;
    try {
      // If the file is open, skip the await, which would delay the disk I/O until this tick's other promises have run.
      return await work(this.#file === undefined || this.#closed ? await this.ready() : this.#file);
    } finally {
      this.#users -= 1;
      if (this.#closed && this.#users === 0) await this.#closeFile();
    }
  }

  async #closeFile(): Promise<void> {
    const opening = this.#opening;
    this.#opening = undefined;
    this.#file = undefined;
    const file = await opening?.catch(() => undefined);
    await file?.close();
  }

  async #open(): Promise<DiskFile> {
    try {
      this.#file = await this.disk.open(this.path);
      return this.#file;
    } catch (reason) {
      this.#opening = undefined; // The next use tries again: the process may only have been out of descriptors.
      throw reason;
    }
  }

  async #createFile(): Promise<DiskFile> {
    const file = await this.disk.open(this.path);
    await file.truncate(0);
    this.#isNew = true;
    this.#file = file;
    return file;
  }
}

function segmentRemovedError(path: string): ApiError {
  return new ApiError('OFFSET_OUT_OF_RANGE', `${path} was removed`);
}
