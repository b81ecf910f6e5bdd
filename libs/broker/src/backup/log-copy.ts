import type { Crc32c, Uuid } from '@trunkline/kernel';
import { type RecordBatch, batchesIn } from '@trunkline/kafka-records';
import { BackupError } from './backup-error.js';
import { type Chunk, type LogChunk, bytesOf } from './manifest.js';
import type { LogRange } from './ports.js';

const CHUNK_BYTES = 8 * 1024 * 1024;
/** A run of this many small chunks at the end of a log is copied again, so that manifests stay small. */
const SMALL_CHUNKS_MAX = 16;
const SMALL_CHUNK_BYTES = CHUNK_BYTES / SMALL_CHUNKS_MAX;

/** The reads and writes of one round of a backup. */
export interface CopyContext {
  readonly sessionId: Uuid;
  readonly crc32c: Crc32c;
  read(log: LogRange, fromOffset: number, maxBytes: number): Promise<Uint8Array>;
  save(bytes: Uint8Array): Promise<Chunk>;
}

/** The stored chunks of one log, which a backup extends to the end of each cut. */
export class LogCopy {
  #chunks: LogChunk[];
  /** The chunks may lack the records below this offset. */
  #startOffset: number;
  /** The source of whose log the chunks are known to be a prefix. */
  #verifiedIn: string | undefined;
  /** The source of the first chunk, which has not started a compaction since. */
  #startedIn: string | undefined;

  /** `earlier` and `startOffset` are those of the previous backup. */
  constructor(earlier: readonly LogChunk[], startOffset: number) {
    this.#startOffset = startOffset;
    const firstSmall = earlier.findLastIndex(({ bytes }) => bytes >= SMALL_CHUNK_BYTES) + 1;
    this.#chunks = earlier.slice(0, earlier.length - firstSmall >= SMALL_CHUNKS_MAX ? firstSmall : undefined);
  }

  get chunks(): readonly LogChunk[] {
    return this.#chunks;
  }

  /** Estimates the bytes that {@link extendTo} copies, assuming that records have a uniform size. */
  missingBytes({ startOffset, endOffset, sizeBytes }: LogRange): number {
    const copiedEnd = this.#chunks.at(-1)?.endOffset ?? startOffset;
    const from = copiedEnd > endOffset ? startOffset : Math.max(startOffset, copiedEnd);
    return from === endOffset ? 0 : Math.round((sizeBytes * (endOffset - from)) / (endOffset - startOffset));
  }

  /** Makes the chunks cover exactly `log`. If it rejects, the chunks that it has stored are kept for the next cut. */
  async extendTo(log: LogRange, context: CopyContext): Promise<void> {
    const sourceId = log.sourceId ?? context.sessionId;
    // A new leader or a restored broker may still have records that its predecessor had deleted.
    if (log.startOffset < this.#startOffset) this.#chunks = [];
    this.#startOffset = log.startOffset;
    this.#chunks = this.#chunks.filter(({ endOffset }) => endOffset > log.startOffset);
    if (this.#verifiedIn !== sourceId && !(await this.#isContinuedBy(log, context))) this.#chunks = [];
    this.#verifiedIn = sourceId;
    for (;;) {
      const from = this.#chunks.at(-1)?.endOffset ?? log.startOffset;
      if (from >= log.endOffset) return;
      if (this.#chunks.length === 0) this.#startedIn = sourceId;
      const bytes = await context.read(log, from, CHUNK_BYTES);
      const batches = verifiedBatches(bytes, context.crc32c, log);
      // Compaction may have removed a tombstone or a transaction marker that belongs to a record of the older chunks.
      if (this.#startedIn !== sourceId && batches.some(isCompacted)) {
        this.#chunks = [];
        continue;
      }
      const { nextOffset: endOffset, checksum: lastChecksum } = batches.at(-1)!;
      const { baseOffset } = batches[0]!;
      const isAdjacent = this.#chunks.length === 0 ? baseOffset <= from : baseOffset === from;
      if (!isAdjacent || endOffset <= from || endOffset > log.endOffset) {
        const received = `offsets ${baseOffset} to ${endOffset} of ${log.topic}-${log.partition}`;
        throw new BackupError(`the broker returned ${received} for a read from ${from} to ${log.endOffset}`);
      }
      this.#chunks.push({ ...(await context.save(bytes)), endOffset, lastChecksum });
    }
  }

  /** False if the log has been compacted since, or was replaced by an older copy that then diverged. */
  async #isContinuedBy(log: LogRange, context: CopyContext): Promise<boolean> {
    const last = this.#chunks.at(-1);
    if (last === undefined || last.endOffset > log.endOffset) return false;
    if (bytesOf(this.#chunks) > 2 * log.sizeBytes + CHUNK_BYTES) return false;
    const [batch] = verifiedBatches(await context.read(log, last.endOffset - 1, 0), context.crc32c, log);
    return batch!.nextOffset === last.endOffset && batch!.checksum === last.lastChecksum;
  }
}

/** Whether a batch has fewer records than offsets. */
function isCompacted({ recordCount, lastOffsetDelta }: RecordBatch): boolean {
  return recordCount <= lastOffsetDelta;
}

/** Parses one or more consecutive, intact batches. Throws a BackupError for anything else. */
export function verifiedBatches(
  bytes: Uint8Array,
  crc32c: Crc32c,
  { topic, partition }: Pick<LogRange, 'topic' | 'partition'>,
): readonly RecordBatch[] {
  const batches = [...batchesIn(bytes)];
  const isValid =
    batches.length > 0 &&
    batches.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) === bytes.byteLength &&
    batches.every(
      (batch, at) =>
        batch.checksumHolds(crc32c) && (batches[at - 1]?.nextOffset ?? batch.baseOffset) === batch.baseOffset,
    );
  if (!isValid) throw new BackupError(`the batches of ${topic}-${partition} are damaged or incomplete`);
  return batches;
}
