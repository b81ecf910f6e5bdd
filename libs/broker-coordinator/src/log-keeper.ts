import { type Clock, invariant } from '@trunkline/kernel';
import type { RecordCodec, ShardLog, ShardMarker, ShardRecord } from './state-machine.js';

const CHUNK_RECORDS_MAX = 4_096;
const CHUNK_BYTES_MAX = 512 * 1024;

/** The approximate size of a shard's log, which decides when a snapshot is due. */
interface LogSize {
  records: number;
  bytes: number;
}

/**
 * Writes and reads a shard's records, and bounds the size of its log.
 *
 * Once the log is twice the size of the live state, the complete state is appended as ordinary records. Only when those
 * are committed does the log start offset advance to the first of them. A crash at any point leaves a log that replays
 * to the same state: either the old records followed by part of the snapshot, or the snapshot followed by later
 * records.
 */
export class LogKeeper<Record> {
  readonly #size: LogSize = { records: 0, bytes: 0 };
  #bytesAfterSnapshot = 0;

  constructor(
    readonly log: ShardLog,
    readonly codec: RecordCodec<Record>,
    readonly clock: Clock,
    /** No snapshot is taken while the log is smaller than this. */
    readonly snapshotBytesMin: number,
  ) {}

  /** The number of records in the log, including obsolete ones. */
  get records(): number {
    return this.#size.records;
  }

  /**
   * Passes every record to `replay` and every marker to `replayMarker`, in order. Rejects if the log cannot be read.
   * Stops when `isWanted` returns false.
   */
  async readAll(
    replay: (record: Record) => void,
    isWanted: () => boolean,
    replayMarker?: (marker: ShardMarker) => void,
  ): Promise<void> {
    for await (const chunk of this.log.readAll()) {
      if (!isWanted()) return;
      for (const record of chunk) {
        this.#count(record);
        if (record.marker !== undefined) {
          replayMarker?.(record.marker);
          continue;
        }
        const decoded = this.codec.decode(record);
        if (decoded !== undefined) replay(decoded);
      }
    }
    this.#bytesAfterSnapshot = this.#size.bytes;
  }

  /** Resolves when all records are committed. Throws synchronously if the log accepts no writes. */
  append(records: readonly Record[]): Promise<void> {
    return this.#append(records.map((record) => this.codec.encode(record)));
  }

  /** Resolves when the marker is committed. Throws synchronously if the log rejects it. */
  appendMarker(marker: ShardMarker): Promise<void> {
    invariant(this.log.appendMarker !== undefined, 'markers are written only to a log that supports them');
    return this.log.appendMarker(marker, this.clock.nowMs()).then(() => {
      this.#size.records += 1;
      this.#size.bytes += MARKER_BYTES;
    });
  }

  /** @param entries The number of records that the live state needs. */
  snapshotIsDue(entries: number): boolean {
    const { records, bytes } = this.#size;
    if (bytes < this.snapshotBytesMin) return false;
    return records > 2 * entries || bytes > 2 * Math.max(this.#bytesAfterSnapshot, this.snapshotBytesMin);
  }

  /**
   * Appends the state and discards the records before it. Nothing else may be appended meanwhile. It stops when
   * `isWanted` returns false, so that stale state cannot overwrite records from the shard's next owner.
   */
  async snapshot(state: Iterable<Record>, isWanted: () => boolean): Promise<void> {
    const before = { ...this.#size };
    const firstOffset = this.log.endOffset;
    for (const chunk of chunks(state, this.codec)) {
      await this.#append(chunk);
      if (!isWanted()) return;
    }
    await this.log.advanceStart(firstOffset);
    this.#size.records -= before.records;
    this.#size.bytes -= before.bytes;
    this.#bytesAfterSnapshot = this.#size.bytes;
  }

  #append(records: readonly ShardRecord[]): Promise<void> {
    return this.log.append(records, this.clock.nowMs()).then(() => {
      for (const record of records) this.#count(record);
    });
  }

  #count(record: ShardRecord): void {
    this.#size.records += 1;
    this.#size.bytes += sizeOf(record);
  }
}

/** The approximate size of a record in the log. */
function sizeOf({ key, value, marker }: ShardRecord): number {
  if (marker !== undefined) return MARKER_BYTES;
  return RECORD_OVERHEAD_BYTES + key.byteLength + (value?.byteLength ?? 0);
}

const RECORD_OVERHEAD_BYTES = 10;
/** A marker is a batch of its own, and so are the records of the transaction before it. */
const MARKER_BYTES = 140;

function* chunks<Record>(records: Iterable<Record>, codec: RecordCodec<Record>): Generator<readonly ShardRecord[]> {
  let chunk: ShardRecord[] = [];
  let bytes = 0;
  for (const record of records) {
    const encoded = codec.encode(record);
    chunk.push(encoded);
    bytes += sizeOf(encoded);
    if (chunk.length < CHUNK_RECORDS_MAX && bytes < CHUNK_BYTES_MAX) continue;
    yield chunk;
    chunk = [];
    bytes = 0;
  }
  if (chunk.length > 0) yield chunk;
}
