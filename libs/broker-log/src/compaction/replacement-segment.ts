import { ApiError, type DiskFile, type Offset } from '@trunkline/kernel';
import { buildPlaceholder, type RecordBatch, type RemovedRange } from '@trunkline/kafka-records';
import { fileName, SUFFIX, type Suffix, TEMPORARY } from '../files/log-files.js';
import type { LogOptions } from '../log-options.js';
import { Segment } from '../segment/segment.js';

const WRITTEN_SUFFIXES = [SUFFIX.log, SUFFIX.offsets, SUFFIX.times] as const;
/** Syncing as the file grows keeps one large flush from delaying the syncs that producers wait for. */
const UNSYNCED_BYTES_MAX = 32 * 1024 * 1024;

/**
 * The cleaned copy of consecutive segments, in temporary files that the next start removes. It covers exactly their
 * offsets: each run of removed batches of one leader epoch becomes a placeholder.
 */
export class ReplacementSegment {
  readonly segment: Segment;
  #file: DiskFile | undefined;
  #buffer = new Uint8Array(0);
  #bufferedBytes = 0;
  #unsyncedBytes = 0;
  #removed: { -readonly [K in keyof RemovedRange]: RemovedRange[K] } | undefined;

  constructor(
    private readonly options: LogOptions,
    baseOffset: Offset,
    private readonly indexIntervalBytes: number,
  ) {
    this.segment = Segment.withoutFile(options.disk, options.dir, baseOffset, options.clock.nowMs());
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  /** Copies a batch into the write buffer. */
  add(batch: RecordBatch): void {
    this.#addPlaceholder();
    this.#append(batch);
  }

  /** Covers the offsets of a batch that is removed. Returns true if it shares a placeholder with the previous one. */
  skip({ baseOffset, nextOffset, leaderEpoch, maxTimestamp }: RecordBatch): boolean {
    const removed = this.#removed;
    if (removed?.leaderEpoch === leaderEpoch) {
      removed.nextOffset = nextOffset;
      removed.maxTimestamp = Math.max(removed.maxTimestamp, maxTimestamp);
      return true;
    }
    this.#addPlaceholder();
    this.#removed = { baseOffset, nextOffset, leaderEpoch, maxTimestamp };
    return false;
  }

  /** Writes the buffered batches. Throws ApiError KAFKA_STORAGE_ERROR rather than use the last half of the reserve. */
  async write(): Promise<void> {
    const { room } = this.options;
    const bytes = this.#buffer.subarray(0, this.#bufferedBytes);
    if (room?.canCompact(bytes.byteLength) === false) {
      throw new ApiError('KAFKA_STORAGE_ERROR', 'the disk has no space for the compacted copy of a segment');
    }
    this.#file ??= await this.#create(SUFFIX.log);
    room?.queued(bytes.byteLength);
    try {
      await this.#file.write(this.segment.sizeBytes - bytes.byteLength, [bytes]);
    } finally {
      room?.written(bytes.byteLength);
    }
    this.#bufferedBytes = 0;
    this.#unsyncedBytes += bytes.byteLength;
    if (this.#unsyncedBytes < UNSYNCED_BYTES_MAX) return;
    this.#unsyncedBytes = 0;
    await this.#file.sync();
  }

  /** Makes the content of the segment and of its indexes durable. */
  async finish(): Promise<void> {
    const { segment } = this;
    this.#addPlaceholder();
    await this.write();
    await this.#file!.sync();
    await this.#closeFile();
    const times = await segment.times();
    times.append(segment.maxTimestamp, segment.maxTimestampOffset);
    await this.#writeIndex(SUFFIX.offsets, (await segment.offsets()).encode());
    await this.#writeIndex(SUFFIX.times, times.encode());
    segment.sealed = true;
  }

  /** Gives one of the files its final name. */
  async publish(suffix: (typeof WRITTEN_SUFFIXES)[number]): Promise<void> {
    await this.options.disk.rename(this.#path(suffix) + TEMPORARY, this.#path(suffix));
  }

  /** Removes the temporary files. It never rejects, because the next start removes them too. */
  async discard(): Promise<void> {
    await this.#closeFile().catch(() => {});
    for (const suffix of WRITTEN_SUFFIXES) {
      await this.options.disk.remove(this.#path(suffix) + TEMPORARY).catch(() => {});
    }
  }

  #addPlaceholder(): void {
    if (this.#removed !== undefined) this.#append(buildPlaceholder(this.#removed, this.options.crc32c));
    this.#removed = undefined;
  }

  #append(batch: RecordBatch): void {
    const neededBytes = this.#bufferedBytes + batch.sizeBytes;
    if (neededBytes > this.#buffer.byteLength) {
      const larger = new Uint8Array(Math.max(neededBytes, 2 * this.#buffer.byteLength));
      larger.set(this.#buffer.subarray(0, this.#bufferedBytes));
      this.#buffer = larger;
    }
    this.#buffer.set(batch.bytes, this.#bufferedBytes);
    this.#bufferedBytes = neededBytes;
    this.segment.indexBatch(batch, this.segment.sizeBytes, this.indexIntervalBytes);
    this.segment.sizeBytes += batch.sizeBytes;
  }

  async #writeIndex(suffix: Suffix, bytes: Uint8Array): Promise<void> {
    const file = await this.#create(suffix);
    await file.write(0, [bytes]);
    await file.sync();
    await this.#closeFile();
  }

  async #create(suffix: Suffix): Promise<DiskFile> {
    const file = await this.options.disk.open(this.#path(suffix) + TEMPORARY);
    this.#file = file;
    await file.truncate(0);
    return file;
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }

  #path(suffix: Suffix): string {
    return `${this.options.dir}/${fileName(this.segment.baseOffset, suffix)}`;
  }
}
