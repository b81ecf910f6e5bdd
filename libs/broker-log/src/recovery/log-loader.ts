import { type Epoch, type Offset, offset } from '@trunkline/kernel';
import {
  type CleanerCheckpoint,
  readCleanerCheckpoint,
  removeCleanerCheckpoint,
} from '../compaction/cleaner-checkpoint.js';
import { SegmentDamage } from '../segment/batch-check.js';
import { checkpointNumber, parseCheckpoint, readWhole, replaceFile } from '../files/checkpoint-file.js';
import { DamagedLog } from '../damaged-log.js';
import { EpochCache } from '../partition/epoch-cache.js';
import {
  CLEANER_FILE,
  COPY_FILE,
  EPOCH_FILE,
  fileName,
  IDENTITY_FILE,
  isBlank,
  isUnfinished,
  MARKER_GUARD_FILE,
  offsetOfName,
  offsetOfWrittenMarker,
  RECOVERY_FILE,
  START_FILE,
  SUFFIX,
} from '../files/log-files.js';
import {
  dirName,
  foreignDirectory,
  formatIdentity,
  identityMismatch,
  isSamePartition,
  parseIdentity,
} from '../files/log-identity.js';
import type { LogOptions } from '../log-options.js';
import { loadSnapshot, restoreProducers } from '../producers/producer-restore.js';
import { encodeSnapshot } from '../producers/producer-snapshot.js';
import { ProducerState } from '../producers/producer-state.js';
import { corruptLog, isTorn, type Scan, scanSegment } from './recovery.js';
import { isPadding } from '../segment/padding.js';
import { Segment } from '../segment/segment.js';
import type { ReadRules } from '../segment/segment-read.js';
import { findVanishedSegment, markedOffsets, vanishedSegmentError } from '../segment/written-marker.js';
import { decodeStartCheckpoint } from '../files/start-checkpoint.js';
import { confirmsMaxTimestamp } from '../segment/time-lookup.js';

/** The state of a log after loading and recovery. */
export interface LoadedLog {
  readonly segments: Segment[];
  readonly epochs: EpochCache;
  readonly producers: ProducerState;
  readonly startOffset: Offset;
  /** Whether `startOffset` is above the stored one, because the oldest segments have vanished. */
  readonly hasLostStart: boolean;
  readonly endOffset: Offset;
  readonly recoveryPoint: Offset;
  /** The indexes, the producer snapshot and the recovery point on disk describe the log up to its end. */
  readonly isCheckpointed: boolean;
  /** Undefined if the log has not been compacted. */
  readonly cleaned: CleanerCheckpoint | undefined;
  readonly copyEpoch: Epoch | undefined;
}

const MISSING_END_ADVICE =
  `Restore the segments from a backup, or remove ${RECOVERY_FILE} from their directory, which discards those ` +
  'records and reuses their offsets; then restart the broker';

/** Opens or creates a log directory, and recovers it after a crash. See "Recovery" in docs/internals/log.md. */
export async function loadLog(options: LogOptions): Promise<LoadedLog> {
  return new LogLoader(options).load();
}

class LogLoader {
  readonly #dir: string;
  #names: Set<string> = new Set();
  #epochs = new EpochCache();
  readonly #producers: ProducerState;
  #startOffset: number;
  #recoveryPoint = 0;
  #hasCleanTail = false;

  constructor(private readonly options: LogOptions) {
    this.#dir = options.dir;
    this.#producers = new ProducerState(options.producerBudget);
    this.#startOffset = options.startOffset ?? 0;
  }

  async load(): Promise<LoadedLog> {
    await this.#openDir();
    await this.#readCheckpoints();
    const segments = await this.#findSegments();
    try {
      return await this.#loadFrom(segments);
    } catch (reason) {
      // A repair renames the directory, which Windows rejects while a file in it is open.
      if (reason instanceof DamagedLog) await Promise.allSettled(segments.map((segment) => segment.close()));
      throw reason;
    }
  }

  async #loadFrom(segments: Segment[]): Promise<LoadedLog> {
    await this.#checkMarkers(segments);
    const endOffset = segments.length === 0 ? await this.#startEmpty(segments) : await this.#restore(segments);
    if (endOffset < this.#startOffset) {
      // Either all records were deleted on request and the tail after them was torn, or a follower was restarting its
      // log. Continue at the start offset. The new segment comes first, so that no crash leaves a log without one.
      this.#producers.clear();
      await this.#writeSnapshot(this.#startOffset);
      if (this.#epochs.clear()) await this.#writeEpochs();
      for (const segment of segments.splice(0, Infinity, await this.#createFirstSegment())) await this.#remove(segment);
    }
    for (const segment of segments) {
      if (segment.sizeBytes > 0 && segment.baseOffset >= this.#recoveryPoint) await segment.markWritten();
    }
    const end = offset(Math.max(endOffset, this.#startOffset));
    if (this.#epochs.truncateEnd(offset(end + 1))) await this.#writeEpochs();
    const startOffset = offset(Math.max(this.#startOffset, segments[0]!.baseOffset));
    this.#epochs.truncateStart(startOffset);
    const cleaned = await this.#readCleaned(segments[0]!, end);
    // Retention stores the start offset before it removes a segment, so something else has removed these.
    const hasLostStart = startOffset > this.#startOffset;
    if (hasLostStart) {
      const range = `offsets ${this.#startOffset} to ${startOffset - 1} of ${this.#partitionName}`;
      this.options.logger.warn(`${range} are missing: their segments have vanished from ${this.#dir}`);
    }
    return {
      segments,
      epochs: this.#epochs,
      producers: this.#producers,
      startOffset,
      hasLostStart,
      endOffset: end,
      recoveryPoint: offset(this.#recoveryPoint),
      isCheckpointed: this.#hasCleanTail && end === endOffset,
      cleaned,
      copyEpoch: this.#names.has(COPY_FILE) ? ((await this.#readNumber(COPY_FILE, 0)) as Epoch) : undefined,
    };
  }

  async #readCleaned(first: Segment, end: Offset): Promise<CleanerCheckpoint | undefined> {
    if (!this.#names.has(CLEANER_FILE)) return undefined;
    const cleaned = await readCleanerCheckpoint(this.options);
    if (cleaned === undefined || cleaned.cleanOffset > end) {
      await removeCleanerCheckpoint(this.options);
      return undefined;
    }
    // The first segment of a compacted log holds its oldest keys, which may have no other record.
    const start = Math.max(this.#startOffset, cleaned.startOffset);
    if (first.baseOffset <= start) return cleaned;
    throw new DamagedLog(
      `${this.#dir} is damaged: the log starts at offset ${start}, but its first segment starts at ${first.baseOffset}`,
      `Restore the missing segment from a backup, or remove ${CLEANER_FILE} to continue without it; then restart the broker`,
    );
  }

  async #openDir(): Promise<void> {
    const { disk, identity } = this.options;
    await disk.makeDir(this.#dir);
    this.#names = new Set(await disk.list(this.#dir));
    const isNew = !this.#names.has(IDENTITY_FILE);
    if (!isNew) await this.#checkIdentity();
    else if (!isBlank(this.#names)) {
      throw foreignDirectory(this.#dir, `it contains files, but no ${IDENTITY_FILE} that identifies their topic`);
    }
    for (const name of this.#names) if (isUnfinished(name) && name !== MARKER_GUARD_FILE) await this.#removeFile(name);
    if (!isNew) return;
    await replaceFile(disk, this.#dir, IDENTITY_FILE, formatIdentity(identity));
    await disk.syncDir(parentOf(this.#dir));
  }

  async #checkIdentity(): Promise<void> {
    const { identity } = this.options;
    const found = parseIdentity(await this.#read(IDENTITY_FILE), `${this.#dir}/${IDENTITY_FILE}`);
    if (!isSamePartition(found, identity)) throw foreignDirectory(this.#dir, identityMismatch(found, identity));
  }

  async #readCheckpoints(): Promise<void> {
    if (this.#names.has(START_FILE)) await this.#readStart();
    this.#recoveryPoint = await this.#readNumber(RECOVERY_FILE, 0);
    if (!this.#names.has(EPOCH_FILE)) return;
    this.#epochs = EpochCache.decode(await this.#read(EPOCH_FILE), `${this.#dir}/${EPOCH_FILE}`);
  }

  async #readStart(): Promise<void> {
    const { crc32c, logger } = this.options;
    const file = `${this.#dir}/${START_FILE}`;
    const { startOffset, wasDamaged } = decodeStartCheckpoint(await this.#read(START_FILE), file, crc32c);
    if (wasDamaged) logger.warn('one copy of a log start offset is damaged; the other is used', { file, startOffset });
    this.#startOffset = startOffset;
  }

  async #readNumber(name: string, missing: number): Promise<number> {
    if (!this.#names.has(name)) return missing;
    const path = `${this.#dir}/${name}`;
    return checkpointNumber(parseCheckpoint(await this.#read(name), path)[0], path);
  }

  /** Opens the segments, oldest first, and removes those before the start offset that a crash left behind. */
  async #findSegments(): Promise<Segment[]> {
    const bases: Offset[] = [];
    for (const name of this.#names) {
      const base = offsetOfName(name, SUFFIX.log);
      if (base !== undefined) bases.push(base);
    }
    bases.sort((left, right) => left - right);
    const first = this.#firstNeeded(bases);
    const segments: Segment[] = [];
    for (const base of bases) {
      const segment = await Segment.find(this.options.disk, this.#dir, base, this.options.clock.nowMs());
      if (base < first) await this.#remove(segment);
      else segments.push(segment);
    }
    return segments;
  }

  /**
   * Returns the base offset of the last segment that starts at or before the start offset and has a producer snapshot.
   * Without that snapshot the older segments are still needed, and their removal cannot have started.
   */
  #firstNeeded(bases: readonly Offset[]): number {
    const found = bases.findLast(
      (base) => base <= this.#startOffset && this.#names.has(fileName(base, SUFFIX.producers)),
    );
    return found ?? bases[0] ?? 0;
  }

  /** Rejects a log that has lost a marked segment. Gives the others their markers, and removes the obsolete ones. */
  async #checkMarkers(segments: readonly Segment[]): Promise<void> {
    const vanished = findVanishedSegment(this.#names, this.#recoveryPoint, segments[0]?.baseOffset);
    if (vanished !== undefined) throw vanishedSegmentError(this.#dir, this.#partitionName, vanished);
    const marked = markedOffsets(this.#names, this.#recoveryPoint);
    const kept = segments.filter(({ baseOffset }) => marked.includes(baseOffset));
    for (const { marker } of kept) marker.adopt();
    const obsolete = [...this.#names].filter((name) => {
      const base = offsetOfWrittenMarker(name);
      return base !== undefined && !kept.some(({ baseOffset }) => baseOffset === base);
    });
    for (const name of obsolete) await this.#removeFile(name);
    // The guard of the next marker would make them valid again.
    if (obsolete.length > 0) await this.options.disk.syncDir(this.#dir);
    if (kept.length === 0 && this.#names.has(MARKER_GUARD_FILE)) await this.#removeFile(MARKER_GUARD_FILE);
  }

  /** Gives a log without segments its first one. A log that has had records never lacks one unless it has vanished. */
  async #startEmpty(segments: Segment[]): Promise<number> {
    const [start, durable] = [this.#startOffset, this.#recoveryPoint];
    if (durable > (this.options.clean ? start : 0)) {
      throw new DamagedLog(
        `${this.#dir} is damaged: offsets up to ${durable} were durable, but there are no segments, so the records ` +
          `of ${this.#partitionName} from offset ${start} on are missing`,
        MISSING_END_ADVICE,
      );
    }
    segments.push(await this.#createFirstSegment());
    return start;
  }

  async #createFirstSegment(): Promise<Segment> {
    const segment = Segment.create(this.options.disk, this.#dir, offset(this.#startOffset), this.options.clock.nowMs());
    await segment.syncName();
    return segment;
  }

  async #restore(segments: Segment[]): Promise<number> {
    const first = await this.#loadSealed(segments);
    const tail =
      this.options.clean && first === segments.length - 1 ? await this.#loadCleanTail(segments[first]!) : undefined;
    this.#hasCleanTail = tail !== undefined;
    const end = tail ?? (await this.#recover(segments, first));
    if (end < this.#recoveryPoint) {
      const { path, sizeBytes } = segments.at(-1)!;
      throw new DamagedLog(
        `${path} is damaged at byte ${sizeBytes} (offset ${end}): the log ends here, but offsets up to ` +
          `${this.#recoveryPoint} were durable, so the records of ${this.#partitionName} from offset ${end} on are missing`,
        MISSING_END_ADVICE,
      );
    }
    return end;
  }

  /**
   * Loads the segments below the recovery point from their indexes, checking that each ends where the next starts.
   * Returns the index of the first segment that must be scanned.
   */
  async #loadSealed(segments: Segment[]): Promise<number> {
    for (const [index, segment] of segments.entries()) {
      const next = segments[index + 1];
      if (next === undefined || next.baseOffset > this.#recoveryPoint) return index;
      // No log has a gap between segments: it rolls at its end offset, and compaction keeps the offsets covered.
      if ((await this.#endByIndexes(segment)) !== next.baseOffset) await this.#rescanSealed(segments, index);
      segment.sealed = true;
      await segment.releaseIfIdle();
      await segment.releaseIfIdle();
    }
    return segments.length - 1;
  }

  /** The end offset of a segment according to its index files; undefined if they are missing or do not match it. */
  async #endByIndexes(segment: Segment): Promise<Offset | undefined> {
    if (!(await segment.loadIndexes(this.#names))) return undefined;
    const endOffset = await segment.endByIndex(this.options.crc32c);
    if (endOffset === undefined) return undefined;
    return (await confirmsMaxTimestamp({ segment, endOffset }, this.#rules)) ? endOffset : undefined;
  }

  /** Rebuilds a segment's indexes. If it is the result of an interrupted merge, the segments it covers are removed. */
  async #rescanSealed(segments: Segment[], index: number): Promise<void> {
    const segment = segments[index]!;
    const { error, position, nextOffset } = await this.#scan(segment, () => {});
    if (error !== undefined) throw corruptLog(segment, position, nextOffset, error);
    const next = segments.findIndex(({ baseOffset }) => baseOffset === nextOffset);
    if (next <= index || nextOffset > this.#recoveryPoint) {
      const problem = `the next segment starts at offset ${segments[index + 1]!.baseOffset}`;
      throw corruptLog(segment, position, nextOffset, problem);
    }
    await this.options.disk.syncDir(this.#dir); // The rename of a compacted segment may not be durable yet.
    for (const covered of segments.splice(index + 1, next - index - 1)) await this.#remove(covered);
    await this.#seal(segment);
  }

  /**
   * Loads the last segment after a clean shutdown, and returns its end offset. Returns undefined if its indexes or the
   * producer snapshot are missing, or if it does not end at the recovery point.
   */
  async #loadCleanTail(segment: Segment): Promise<number | undefined> {
    const end = await this.#endByIndexes(segment);
    if (end === undefined || end !== this.#recoveryPoint) return undefined;
    if (!(await loadSnapshot(this.options, this.#dir, this.#names, end, this.#producers))) return undefined;
    await segment.resume();
    return end;
  }

  /** Scans from segment `first` onward, truncates padding or a torn tail, rejects corruption, and syncs the rest. */
  async #recover(segments: Segment[], first: number): Promise<number> {
    await this.#restoreProducers(segments, first);
    if (first > 0) await this.#writeSnapshot(segments[first]!.baseOffset);
    const nowMs = this.options.clock.nowMs();
    let end: number = segments[first]!.baseOffset;
    for (let index = first; index < segments.length; index++) {
      const segment = segments[index]!;
      const gap = segment.baseOffset !== end;
      let durableBytes = 0;
      const scan = gap
        ? undefined
        : await this.#scan(segment, (batch) => {
            if (batch.nextOffset <= this.#recoveryPoint) durableBytes += batch.sizeBytes;
            if (batch.hasProducerId) this.#producers.apply(batch, nowMs);
            this.#epochs.begin(batch.leaderEpoch, batch.baseOffset);
          });
      end = scan?.nextOffset ?? end;
      if (scan !== undefined && scan.error === undefined) {
        await segment.rewriteAndSync(durableBytes);
        if (index < segments.length - 1) await this.#writeSnapshot(end);
        continue;
      }
      await this.#requireTornTail(segments, index, scan, end);
      const kept = gap ? index : index + 1;
      await this.#truncateTail(segments, kept, scan);
      if (!gap) await segment.rewriteAndSync(durableBytes);
      break;
    }
    for (const segment of segments.slice(first, -1)) await this.#seal(segment);
    await this.#writeEpochs();
    await this.options.disk.syncDir(this.#dir);
    return end;
  }

  async #restoreProducers(segments: readonly Segment[], first: number): Promise<void> {
    try {
      await restoreProducers(this.options, this.#dir, segments, first, this.#producers, this.#rules);
    } catch (reason) {
      if (!(reason instanceof SegmentDamage)) throw reason;
      throw corruptLog({ path: reason.file }, reason.position, reason.offset, reason.problem);
    }
  }

  async #requireTornTail(
    segments: readonly Segment[],
    index: number,
    scan: Scan | undefined,
    end: number,
  ): Promise<void> {
    const segment = scan === undefined ? segments[index - 1]! : segments[index]!;
    const position = scan?.position ?? segment.sizeBytes;
    const problem = scan?.error ?? `the next segment starts at offset ${segments[index]!.baseOffset}`;
    const torn =
      end >= this.#recoveryPoint &&
      scan?.isComplete !== true &&
      (scan === undefined || (await isTorn(segment, position, end, this.options.crc32c)));
    if (!torn) throw corruptLog(segment, position, end, problem);
    const isLastWritten = segments.slice(index + 1).every(({ sizeBytes }) => sizeBytes === 0);
    if (scan !== undefined && isLastWritten && (await isPadding(await segment.ready(), position))) return;
    // A log that does not sync is usually torn by a power failure. The broker reports the records that it has lost.
    this.options.logger[this.options.config.flush === 'group-commit' ? 'warn' : 'info']('truncated a torn tail', {
      file: segment.path,
      position,
      offset: end,
      bytes: segment.sizeBytes - position,
      segmentsRemoved: segments.length - 1 - (scan === undefined ? index - 1 : index),
      why: problem,
    });
  }

  /** Removes segments newest first, syncing each removal so that a crash leaves no gap, then truncates the last one. */
  async #truncateTail(segments: Segment[], kept: number, scan: Scan | undefined): Promise<void> {
    while (segments.length > kept) {
      await this.#remove(segments.pop()!);
      await this.options.disk.syncDir(this.#dir);
    }
    if (scan !== undefined) await segments.at(-1)!.truncate(scan.position);
  }

  get #partitionName(): string {
    return dirName(this.options.identity);
  }

  get #rules(): ReadRules {
    const { crc32c, config } = this.options;
    const { indexIntervalBytes } = config;
    return { crc32c, epochs: this.#epochs, indexIntervalBytes };
  }

  #scan(segment: Segment, onBatch: Parameters<typeof scanSegment>[2]): Promise<Scan> {
    return scanSegment(segment, this.#rules, onBatch);
  }

  async #seal(segment: Segment): Promise<void> {
    await segment.writeIndexes();
    await this.options.disk.syncDir(this.#dir);
    segment.sealed = true;
    segment.unloadIndexes();
  }

  /** Writes the producer snapshot that allows the segment starting at `at` to become the first of the log. */
  async #writeSnapshot(at: number): Promise<void> {
    const bytes = encodeSnapshot(
      this.#producers.entries(),
      this.options.crc32c,
      this.#producers.transactions.unreplicated,
    );
    await replaceFile(this.options.disk, this.#dir, fileName(at, SUFFIX.producers), bytes);
  }

  async #writeEpochs(): Promise<void> {
    await replaceFile(this.options.disk, this.#dir, EPOCH_FILE, this.#epochs.encode());
  }

  async #remove(segment: Segment): Promise<void> {
    await segment.remove();
    for (const suffix of Object.values(SUFFIX)) this.#names.delete(fileName(segment.baseOffset, suffix));
  }

  async #removeFile(name: string): Promise<void> {
    await this.options.disk.remove(`${this.#dir}/${name}`);
    this.#names.delete(name);
  }

  #read(name: string): Promise<Uint8Array> {
    return readWhole(this.options.disk, `${this.#dir}/${name}`);
  }
}

export function parentOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')));
}
