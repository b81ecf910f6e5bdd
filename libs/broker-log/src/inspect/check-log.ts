import { type Crc32c, type Disk, type Offset, asError } from '@trunkline/kernel';
import type { RecordBatch } from '@trunkline/kafka-records';
import { checkpointNumber, parseCheckpoint, readWhole } from '../files/checkpoint-file.js';
import { EPOCH_FILE, RECOVERY_FILE, START_FILE, SUFFIX, fileName, offsetOfName } from '../files/log-files.js';
import { decodeStartCheckpoint } from '../files/start-checkpoint.js';
import { EpochCache } from '../partition/epoch-cache.js';
import { type Scan, isTorn, scanSegment } from '../recovery/recovery.js';
import { isPadding } from '../segment/padding.js';
import { Segment } from '../segment/segment.js';
import { findVanishedSegment, vanishedSegmentError } from '../segment/written-marker.js';

/** An `error` means that data is lost or unreadable. A `warning` is something that the broker handles by itself. */
export interface Finding {
  readonly severity: 'error' | 'warning';
  readonly message: string;
}

/** The result of checking one log. The counts cover the valid batches. */
export interface LogReport {
  readonly dir: string;
  readonly startOffset: number;
  readonly endOffset: number;
  readonly records: number;
  readonly bytes: number;
  readonly findings: readonly Finding[];
}

const INDEX_ENTRY_BYTES = 8;

/** Verifies every batch, offset index and checkpoint of a partition log by the rules of recovery. It only reads. */
export function checkLog(disk: Disk, dir: string, crc32c: Crc32c): Promise<LogReport> {
  return new LogCheck(disk, dir, crc32c).run();
}

class LogCheck {
  readonly #findings: Finding[] = [];
  #names: ReadonlySet<string> = new Set();
  #epochs = new EpochCache();
  #startOffset = 0;
  #recoveryPoint = 0;
  #endOffset = 0;
  #records = 0;
  #bytes = 0;

  constructor(
    private readonly disk: Disk,
    private readonly dir: string,
    private readonly crc32c: Crc32c,
  ) {}

  async run(): Promise<LogReport> {
    try {
      this.#names = new Set(await this.disk.list(this.dir));
      await this.#readCheckpoints();
      await this.#checkSegments();
    } catch (reason) {
      this.#report('error', `${this.dir} cannot be read: ${asError(reason).message}`);
    }
    return {
      dir: this.dir,
      startOffset: this.#startOffset,
      endOffset: Math.max(this.#startOffset, this.#endOffset),
      records: this.#records,
      bytes: this.#bytes,
      findings: this.#findings,
    };
  }

  async #readCheckpoints(): Promise<void> {
    const read = async (name: string, decode: (bytes: Uint8Array, path: string) => void): Promise<void> => {
      const path = `${this.dir}/${name}`;
      try {
        if (this.#names.has(name)) decode(await readWhole(this.disk, path), path);
      } catch (reason) {
        this.#report('error', asError(reason).message);
      }
    };
    await read(START_FILE, (bytes, path) => {
      const { startOffset, wasDamaged } = decodeStartCheckpoint(bytes, path, this.crc32c);
      this.#startOffset = startOffset;
      if (wasDamaged) this.#report('warning', `one copy of the start offset in ${path} is damaged; the other is used`);
    });
    await read(RECOVERY_FILE, (bytes, path) => {
      this.#recoveryPoint = checkpointNumber(parseCheckpoint(bytes, path)[0], path);
    });
    await read(EPOCH_FILE, (bytes, path) => {
      this.#epochs = EpochCache.decode(bytes, path);
    });
  }

  async #checkSegments(): Promise<void> {
    const all = [...this.#names].flatMap((name) => offsetOfName(name, SUFFIX.log) ?? []).toSorted((a, b) => a - b);
    // A crash may leave segments before the start offset, which the next start removes.
    const first = all.findLast(
      (base) => base <= this.#startOffset && this.#names.has(fileName(base, SUFFIX.producers)),
    );
    const bases = all.filter((base) => base >= (first ?? 0));
    if (bases[0] !== undefined && bases[0] > this.#startOffset) {
      const missing = `offsets ${this.#startOffset} to ${bases[0] - 1} have no segment`;
      this.#report('warning', `${this.dir}: ${missing}; the log starts at offset ${bases[0]}`);
      this.#startOffset = bases[0];
    }
    const vanished = findVanishedSegment(this.#names, this.#recoveryPoint, bases[0]);
    if (vanished !== undefined) this.#report('error', vanishedSegmentError(this.dir, 'the log', vanished).damage);
    this.#endOffset = bases[0] ?? this.#startOffset;
    let isIntact = true;
    for (const base of bases) {
      if (isIntact && base < this.#endOffset && bases.includes(this.#endOffset as Offset)) {
        const path = `${this.dir}/${fileName(base, SUFFIX.log)}`;
        this.#report('warning', `${path} is left from an interrupted compaction; the next start removes it`);
        continue;
      }
      if (isIntact && base !== this.#endOffset) {
        const gap = `${this.dir}: a segment ends at offset ${this.#endOffset}, but the next starts at ${base}`;
        if (this.#endOffset >= this.#recoveryPoint) return this.#reportTorn(gap);
        this.#report('error', gap);
      }
      const outcome = await this.#checkSegment(base, base === bases.at(-1));
      if (outcome === 'torn') return;
      isIntact = outcome === 'intact';
    }
    if (isIntact && this.#endOffset < this.#recoveryPoint) {
      const durable = `offsets up to ${this.#recoveryPoint} were durable`;
      this.#report('error', `${this.dir}: the log ends at offset ${this.#endOffset}, but ${durable}`);
    }
  }

  async #checkSegment(base: Offset, isLast: boolean): Promise<'intact' | 'torn' | 'damaged'> {
    const segment = await Segment.find(this.disk, this.dir, base, 0);
    try {
      const scan = await this.#scan(segment);
      this.#endOffset = scan.nextOffset;
      if (scan.error === undefined) return 'intact';
      const where = `at byte ${scan.position} (offset ${scan.nextOffset}): ${scan.error}`;
      const mayBeTorn = scan.nextOffset >= this.#recoveryPoint && scan.isComplete !== true;
      if (mayBeTorn && isLast && (await isPadding(await segment.ready(), scan.position))) return 'intact';
      if (mayBeTorn && (await isTorn(segment, scan.position, scan.nextOffset, this.crc32c))) {
        this.#reportTorn(`${segment.path} ends ${where}`);
        return 'torn';
      }
      this.#report('error', `${segment.path} is damaged ${where}`);
      return 'damaged';
    } finally {
      await segment.close();
    }
  }

  /** Scans a segment, and compares its batches with the offset index and the epoch checkpoint. */
  async #scan(segment: Segment): Promise<Scan> {
    const hasIndex = this.#names.has(fileName(segment.baseOffset, SUFFIX.offsets));
    const bytes = hasIndex ? await readWhole(this.disk, segment.indexPath) : new Uint8Array();
    const index = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    let matchedBytes = 0;
    let position = 0;
    let wrongEpoch: string | undefined;
    const rules = { crc32c: this.crc32c, epochs: this.#epochs, indexIntervalBytes: Number.POSITIVE_INFINITY };
    const scan = await scanSegment(segment, rules, (batch) => {
      const isIndexed =
        matchedBytes + INDEX_ENTRY_BYTES <= index.byteLength &&
        index.getUint32(matchedBytes) === batch.baseOffset - segment.baseOffset &&
        index.getUint32(matchedBytes + 4) === position;
      if (isIndexed) matchedBytes += INDEX_ENTRY_BYTES;
      wrongEpoch ??= this.#epochError(batch, position);
      position += batch.sizeBytes;
      this.#records += batch.recordCount;
    });
    this.#bytes += position;
    if (wrongEpoch !== undefined) this.#report('error', `${segment.path} is damaged ${wrongEpoch}`);
    if (scan.error === undefined && matchedBytes < index.byteLength) {
      const advice = 'remove it, and the next start rebuilds it';
      this.#report('warning', `${segment.indexPath} does not match its segment at byte ${matchedBytes}; ${advice}`);
    }
    return scan;
  }

  /** The checkpoint is complete only between the start offset and the recovery point. */
  #epochError({ baseOffset, leaderEpoch }: RecordBatch, position: number): string | undefined {
    if (baseOffset < this.#startOffset || baseOffset >= this.#recoveryPoint) return undefined;
    const { min, max } = this.#epochs.boundsAt(baseOffset);
    if (leaderEpoch >= min && leaderEpoch <= max) return undefined;
    return `at byte ${position} (offset ${baseOffset}): leader epoch ${leaderEpoch} does not match the epoch checkpoint`;
  }

  #reportTorn(where: string): void {
    this.#report('warning', `${where}. This is an interrupted write, which the next start truncates`);
  }

  #report(severity: Finding['severity'], message: string): void {
    this.#findings.push({ severity, message });
  }
}
