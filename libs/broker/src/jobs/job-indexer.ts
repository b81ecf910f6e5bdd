import { type JobMachine, jobOptionsOf, type NewJob, type Now } from '@trunkline/job-store';
import { ApiError, type Compression, type Offset } from '@trunkline/kernel';
import type { LogRead } from '@trunkline/broker-log';
import { NamedHeaders, type RecordBatch, RecordCursor } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import { classifyRead } from '../share/share-log.js';
import { firstQueueOffset } from './load-journal.js';

const READ_BYTES = 256 * 1024;
/** A step ends after this many records, or once it has decompressed this much. */
const STEP = { records: 8_192, bytes: 4 * 1024 * 1024 } as const;
const NO_HEADERS: ReadonlyMap<string, Uint8Array> = new Map();

/**
 * Adds the records of a queue's log to its machine, in offset order and in bounded steps. It does not wait for the high
 * watermark: whatever follows from a record is journaled after it, and so is lost with it.
 */
export class JobIndexer {
  /** The offset of the latest record that did not become a job, or that might not in a replay without the journal. */
  lastUncertain = -1;
  /** The batches of the latest read that are left, last first, and the offset after that read. */
  #read: { readonly batches: RecordBatch[]; readonly nextOffset: number } | undefined;
  #cursor: RecordCursor | undefined;
  /** The log end when the leader started, until the records before it are indexed. */
  #inheritedEnd: number;

  constructor(
    private readonly partition: Partition,
    private readonly machine: JobMachine,
    private readonly compression: Compression,
    /** Called with the size of each batch of jobs. */
    private readonly onBatch: (sizeBytes: number) => void,
  ) {
    machine.skipTo(firstQueueOffset(partition));
    this.#inheritedEnd = partition.log.endOffset;
  }

  /** The offset up to which records can be indexed: the log end, or the start of an undecided transaction. */
  get end(): number {
    const { log, highWatermark } = this.partition;
    return log.transactions?.firstUnstableOffset(highWatermark) ?? log.endOffset;
  }

  get isBehind(): boolean {
    return this.machine.nextOffset < this.end;
  }

  /**
   * Whether it is indexing records that an earlier leader had not journaled. The machine's time must not advance
   * meanwhile, or an overdue job would overtake one that was due earlier and is not indexed yet.
   */
  get isRecovering(): boolean {
    if (!this.isBehind) this.#inheritedEnd = 0; // An open transaction must not stop time.
    return this.machine.nextOffset < this.#inheritedEnd;
  }

  /**
   * Indexes some records. If they are not in memory, it only reads them, and returns a promise after which the next
   * step indexes them. Throws or rejects with the errors of the log and of decompression.
   */
  step(now: Now): Promise<void> | undefined {
    if (this.#read === undefined) {
      const { log } = this.partition;
      const from = this.machine.nextOffset as Offset;
      const read = (log.transactions ?? log).read(from, this.end as Offset, READ_BYTES, true);
      if (read instanceof Promise) return read.then((result) => this.#accept(result, from));
      this.#accept(read, from);
    }
    this.#index(now);
    return undefined;
  }

  #accept(read: LogRead, from: number): void {
    if (read.nextOffset <= from) throw new ApiError('CORRUPT_MESSAGE', `the log has no record at offset ${from}`);
    const batches = classifyRead(read, from).batches.map(({ batch }) => batch);
    this.#read = { batches: batches.toReversed(), nextOffset: read.nextOffset };
  }

  #index(now: Now): void {
    const { batches, nextOffset } = this.#read!;
    for (let [records, bytes] = [0, 0]; records < STEP.records; records++) {
      while (this.#cursor?.next() !== true) {
        this.#cursor = undefined;
        if (bytes >= STEP.bytes) return;
        const batch = batches.pop();
        if (batch === undefined) {
          this.#read = undefined;
          return this.machine.skipTo(nextOffset);
        }
        this.#cursor = new RecordCursor(batch, batch.recordBytes(this.compression));
        bytes += this.#cursor.bytes.length;
        this.onBatch(batch.sizeBytes);
      }
      if (this.#cursor.offset >= this.machine.nextOffset) this.#add(this.#cursor, now);
    }
  }

  #add(cursor: RecordCursor, now: Now): void {
    const { bytes, headersAt, offset, timestampMs, key } = cursor;
    const headers = bytes[headersAt] === 0 ? NO_HEADERS : new NamedHeaders(bytes, headersAt, cursor.end);
    const options = jobOptionsOf(headers);
    const { id, replaces, follows, corrects, maxAttempts, maxWaiting, tenant, set, dueAtMs, priority, kind, history } =
      options;
    const result = history?.state === 'completed' && cursor.valueBytes > 0 ? offset : undefined;
    const size = Math.max(0, cursor.keyBytes) + Math.max(0, cursor.valueBytes);
    const enqueuedAtMs = timestampMs < 0 ? now.wallMs : timestampMs;
    // An inherited record is added as of its own time, so that the jobs that have since become overdue keep their order.
    const addedAt = offset < this.#inheritedEnd ? { ...now, wallMs: Math.min(enqueuedAtMs, now.wallMs) } : now;
    if (addedAt !== now) this.machine.advanceAsOf(addedAt);
    // A spread of the options would be much slower.
    const job: NewJob = {
      id,
      replaces,
      follows,
      corrects,
      maxAttempts,
      maxWaiting,
      tenant,
      set,
      dueAtMs,
      expiresAtMs: options.expiresAtMs,
      isAwaited: options.isAwaited,
      isRedriven: options.isRedriven,
      priority,
      kind,
      history,
      result,
      offset,
      bytes: size,
      timestampMs: enqueuedAtMs,
      key,
    };
    // A later leader would judge the expiry by the record's time, so the sender must wait for the journal.
    const dependsOnTime = (id ?? maxWaiting) !== undefined && this.machine.hasExpiredJobs(addedAt);
    const isAdded = this.machine.add(job, addedAt) && (set === undefined || this.machine.admission(offset) === 'added');
    if (!isAdded || dependsOnTime) this.lastUncertain = offset;
  }
}
