import type { JobMachine } from '@trunkline/job-store';
import { ApiError, type Clock, type Crc32c, type Offset, type Random } from '@trunkline/kernel';
import type { ExpiredSegment } from '@trunkline/broker-log';
import { BATCH_HEADER_BYTES } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import type { JobJournal } from './job-journal.js';
import type { JobServices } from './job-services.js';
import type { NextSlice } from './load-journal.js';
import { encodeCopy } from './queue-records.js';
import type { RecordReader } from './record-reader.js';
import { runSliced } from './sliced-steps.js';
import type { StoredRecord } from './stored-record.js';

export interface QueueRetentionOptions extends Pick<JobServices, 'forcedCopies' | 'replicaSpaces'> {
  readonly partition: Partition;
  readonly machine: JobMachine;
  readonly journal: JobJournal;
  readonly reader: RecordReader;
  readonly clock: Clock;
  readonly crc32c: Crc32c;
  readonly random: Random;
  readonly nextSlice: NextSlice;
}

/** Unless they are overdue, records are rewritten only to free this many times their size, which spares a backlog. */
const GAIN_MIN = 2;
const SAMPLE_SIZE = 32;
const SNAPSHOT_BYTES = { fixed: 256, perJob: 64 } as const;
const COPY_STEP = { records: 1_024, bytes: 1024 * 1024 } as const;
/** A relocation scans all jobs, so it waits for this many copies. */
const MOVES_PER_RELOCATION = 32_768;

/**
 * Decides how much of a queue's log is deleted. Only the leader does: followers delete what it has deleted.
 *
 * The log start never passes the record of a job that still needs it, a kept result or output, a record that is not indexed, or
 * the latest snapshot. It moves only after the state that no longer needs the records is committed.
 */
export class QueueRetention {
  /** Set while an overdue segment stays for lack of space. */
  problem: string | undefined;
  #isRunning = false;

  constructor(private readonly options: QueueRetentionOptions) {}

  /** Deletes the segments as far as that pays, and then the overdue ones whatever it costs. */
  async expire(segments: readonly ExpiredSegment[]): Promise<void> {
    if (segments[0]?.isOverdue !== true) this.problem = undefined;
    if (this.#isRunning || segments.length === 0) return;
    this.#isRunning = true;
    try {
      const { machine, partition, forcedCopies, nextSlice } = this.options;
      await nextSlice();
      const indexed = segments.filter(({ endOffset }) => endOffset <= machine.nextOffset);
      await this.#delete(indexed, false);
      // Each segment is deleted before the next is copied, so the disk needs space for the copies of only one. Those can
      // be a whole backlog, because an earlier round may have merged up to `segment.bytes` of it into one segment.
      for (const segment of indexed) {
        if (segment.endOffset <= partition.log.startOffset) continue;
        if (segment.isOverdue) await forcedCopies.run(() => this.#delete([segment], true));
        if (segment.endOffset > partition.log.startOffset) return;
      }
    } finally {
      this.#isRunning = false;
    }
  }

  /** Deletes the segments as far as possible, after copying what is left in them to the log's end. */
  async #delete(segments: readonly ExpiredSegment[], isForced: boolean): Promise<void> {
    const handles = await this.#handlesBefore(segments.at(-1)?.endOffset ?? 0);
    const averageBytes = await this.#averageBytes(handles);
    const plan = this.#plan(segments, handles, averageBytes, isForced);
    if (plan === undefined) return;
    // The estimate of the size can be so wrong that the copies would exceed what they free.
    const mayContinue = (copiedBytes: number, leftBytes: number): boolean | Promise<boolean> =>
      isForced ? this.#hasSpace(leftBytes) : copiedBytes < plan.freedBytes;
    await this.#copyForward(handles.subarray(0, plan.copyCount), averageBytes, mayContinue);
    const limit = await this.#firstNeeded(plan.endOffset);
    const start = segments.findLast(({ endOffset }) => endOffset <= limit)?.endOffset;
    if (start === undefined) return;
    await this.#release(start);
    await this.options.partition.advanceStart(start);
    this.problem = undefined;
  }

  /** Copies are exempt from the disk reserve, so a forced one could otherwise fill the volume of a replica. */
  async #hasSpace(copyBytes: number): Promise<boolean> {
    const neededBytes = copyBytes + this.#snapshotBytes;
    const spaces = await this.options.replicaSpaces(this.options.partition);
    if (spaces.every(({ spareBytes, headroomBytes }) => neededBytes + headroomBytes <= spareBytes)) return true;
    const requiredBytes = neededBytes + Math.max(...spaces.map(({ headroomBytes }) => headroomBytes));
    const remedy = `free ${Math.ceil(requiredBytes / 1e6)} MB above trunkline.disk.reserve.bytes on each replica`;
    this.problem = `removed jobs stay on disk until the jobs beside them can be copied; ${remedy}`;
    return false;
  }

  /** Tenants, sets, checkpoints and output can make a snapshot much larger than its jobs. */
  get #snapshotBytes(): number {
    const { machine, journal } = this.options;
    return Math.max(SNAPSHOT_BYTES.fixed + SNAPSHOT_BYTES.perJob * machine.size, journal.snapshotBytes);
  }

  /** Prepares DeleteRecords. Rejects with POLICY_VIOLATION if a record below `offset` is still needed. */
  async release(offset: Offset): Promise<void> {
    const needed = await this.#firstNeeded(offset);
    if (needed >= offset) return this.#release(offset);
    const { name } = this.options.partition;
    const message = `${name} is a queue, and offset ${needed} holds an unfinished job, a failed one, a result or output`;
    throw new ApiError(
      'POLICY_VIOLATION',
      `${message}; purge the queue, or delete only the records before that offset`,
    );
  }

  async #firstNeeded(limit: number): Promise<number> {
    const indexed = Math.min(limit, this.options.machine.nextOffset);
    return (await this.#handlesBefore(indexed))[0] ?? indexed;
  }

  /** The handle of a stack trace may point below the start of the log. Such a handle must not block retention. */
  async #handlesBefore(limit: number): Promise<Float64Array> {
    const { machine, partition, clock, nextSlice } = this.options;
    const handles = await runSliced(machine.handlesBeforeInSteps(limit), clock, nextSlice);
    const first = handles.findIndex((handle) => handle >= partition.log.startOffset);
    return handles.subarray(first < 0 ? handles.length : first);
  }

  /** Commits a journal that needs nothing below `offset`. The machine must have no handle below it. */
  async #release(offset: Offset): Promise<void> {
    const { journal, reader, nextSlice } = this.options;
    journal.flush();
    // A snapshot in progress may have started before the offset.
    while (journal.replayFrom < offset) await journal.snapshot();
    await journal.committed();
    await nextSlice(); // Requests that waited for the same commit start their reads.
    await reader.settled();
    await nextSlice();
  }

  /** Finds the longest prefix of the segments whose deletion is forced, or worth its copies and its snapshot. */
  #plan(
    segments: readonly ExpiredSegment[],
    handles: Float64Array,
    averageBytes: number,
    isForced: boolean,
  ): { readonly endOffset: number; readonly copyCount: number; readonly freedBytes: number } | undefined {
    const { machine, journal, partition } = this.options;
    let [copyCount, freedBytes] = [0, 0];
    let plan;
    for (const { endOffset, sizeBytes } of segments) {
      freedBytes += sizeBytes;
      while ((handles[copyCount] ?? Infinity) < endOffset) copyCount++;
      // An untouched queue can still become a plain topic, whose consumers would not see copies.
      if (copyCount > 0 && machine.isUntouched && partition.config.moved === undefined) break;
      const costBytes = copyCount * averageBytes + (journal.replayFrom < endOffset ? this.#snapshotBytes : 0);
      if (isForced || GAIN_MIN * costBytes <= freedBytes) plan = { endOffset, copyCount, freedBytes };
    }
    return plan;
  }

  /** Estimates the size of a copy from a sample, because the machine does not know the sizes of headers and results. */
  async #averageBytes(handles: Float64Array): Promise<number> {
    const { reader, random } = this.options;
    const count = Math.min(SAMPLE_SIZE, handles.length);
    const stride = handles.length / count;
    const sample = Array.from(
      { length: count },
      (_, at) => handles[Math.floor(at * stride) + random.below(Math.floor(stride))]!,
    );
    const sizes = await reader.read(sample, (record) => BATCH_HEADER_BYTES + this.#copyOf(record).length);
    return sizes.reduce((sum: number, size) => sum + (size ?? 0), 0) / Math.max(1, count);
  }

  /** Calls `mayContinue` before each step. An unreadable record stays in place. */
  async #copyForward(
    handles: Float64Array,
    averageBytes: number,
    mayContinue: (copiedBytes: number, leftBytes: number) => boolean | Promise<boolean>,
  ): Promise<void> {
    const { machine, journal, reader, clock, nextSlice } = this.options;
    const count = Math.max(1, Math.min(COPY_STEP.records, Math.floor(COPY_STEP.bytes / averageBytes)));
    const moves = new Map<number, number>();
    for (let [at, copiedBytes] = [0, 0]; at < handles.length; at += count) {
      if (!(await mayContinue(copiedBytes, (handles.length - at) * averageBytes))) break;
      const step = Array.from(handles.subarray(at, at + count));
      const copies = await reader.read(step, (record) => this.#copyOf(record));
      await nextSlice();
      for (const [index, copy] of copies.entries()) {
        if (copy === undefined) continue;
        moves.set(step[index]!, journal.appendRecord(copy));
        copiedBytes += copy.length;
      }
      if (moves.size >= MOVES_PER_RELOCATION) {
        await runSliced(machine.relocateInSteps(moves), clock, nextSlice);
        moves.clear();
      }
      await journal.committed();
    }
    if (moves.size > 0) await runSliced(machine.relocateInSteps(moves), clock, nextSlice);
  }

  #copyOf(record: StoredRecord): Uint8Array {
    return record.isWrapped && record.value !== null ? record.value : encodeCopy(record, this.options.crc32c);
  }
}
