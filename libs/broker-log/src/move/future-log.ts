import type { Offset } from '@trunkline/kernel';
import { batchesIn, type RecordBatch } from '@trunkline/kafka-records';
import type { PartitionLog } from '../partition/partition-log.js';

/** The number of bytes copied per step. */
const COPY_STEP_BYTES = 1024 * 1024;
/** The limit on batches buffered while the future log catches up. Beyond it, the buffer is dropped and restarted. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;

/** The log that a future log copies. */
export type SourceLog = Pick<PartitionLog, 'startOffset' | 'endOffset' | 'durableEnd' | 'epochForOffset' | 'read'>;

/**
 * The copy of a log that is moving to another directory. It first copies durable batches. That alone never catches up
 * with a log that is being written, so the newest batches are buffered and then appended within one event-loop tick.
 * From then on the copy is joined: it receives each batch in the same tick as the source.
 */
export class FutureLog {
  #buffered: RecordBatch[] | undefined;
  #bufferedFrom = 0;
  #bufferedBytes = 0;
  #isJoined = false;
  #appendError: Error | undefined;

  constructor(readonly log: PartitionLog) {}

  /** Whether the copy has caught up and receives every new batch. */
  get isJoined(): boolean {
    return this.#isJoined;
  }
  /** The error that made a joined copy miss a batch. */
  get appendError(): Error | undefined {
    return this.#appendError;
  }

  /**
   * Empties a copy that may not be a prefix of the source. While the move was not running, the source may have been
   * truncated, or have removed a tombstone or a transaction marker for records that the copy still has.
   */
  async discardIfStale(source: SourceLog, cleanOffset: number): Promise<void> {
    const { log } = this;
    const { startOffset, endOffset } = log;
    if (startOffset === endOffset) return;
    const last = (endOffset - 1) as Offset;
    const hasDiverged = endOffset > source.endOffset || log.epochForOffset(last) !== source.epochForOffset(last);
    if (hasDiverged || endOffset < cleanOffset) await log.truncateTo(startOffset);
  }

  /** Copies the next batches and returns their size, or 0 if the copy already has all durable batches. */
  async copy(source: SourceLog): Promise<number> {
    const { log } = this;
    if (log.endOffset < source.startOffset) await log.restartAt(source.startOffset);
    const from = log.endOffset;
    if (from >= source.durableEnd) return 0;
    const { chunks, sizeBytes } = await source.read(from, source.durableEnd, COPY_STEP_BYTES, true);
    for (const chunk of chunks) {
      for (const batch of batchesIn(chunk)) {
        // The source's start offset may be inside a batch. The copy starts with that batch, and its start offset is
        // advanced later.
        if (batch.baseOffset < log.endOffset) await log.restartAt(batch.baseOffset);
        log.appendAsFollower([batch]);
      }
    }
    await log.flush();
    return sizeBytes;
  }

  /** Joins synchronously if possible. Otherwise it starts buffering and returns false, and the caller copies more. */
  join(source: SourceLog): boolean {
    const { log } = this;
    if (log.endOffset < source.endOffset) {
      if (this.#buffered === undefined) {
        this.#buffered = [];
        this.#bufferedFrom = source.endOffset;
        this.#bufferedBytes = 0;
      }
      if (log.endOffset < this.#bufferedFrom) return false;
      for (const batch of this.#buffered) if (batch.baseOffset >= log.endOffset) log.appendAsFollower([batch]);
    }
    this.#buffered = undefined;
    this.#isJoined = true;
    return true;
  }

  /** Called for each batch that the source appends. */
  appended(batch: RecordBatch): void {
    if (this.#isJoined) this.#append(batch);
    else if (this.#buffered !== undefined) this.#buffer(this.#buffered, batch);
  }

  /** Mirrors a truncation of the source. Nothing may be appended until it resolves. */
  async truncateTo(to: Offset): Promise<void> {
    this.#buffered = undefined;
    // Truncate even at the end offset, so that the copy drops a leader epoch that starts there, as the source did.
    if (to <= this.log.endOffset) await this.log.truncateTo(to);
  }

  /** Returns to the catch-up phase. */
  leave(): void {
    this.#isJoined = false;
    this.#appendError = undefined;
  }

  #append(batch: RecordBatch): void {
    if (this.#appendError !== undefined) return; // Appending after a missed batch would leave a gap.
    try {
      this.log.appendAsFollower([batch]);
    } catch (reason) {
      this.#appendError = reason instanceof Error ? reason : new Error(String(reason));
    }
  }

  #buffer(buffered: RecordBatch[], batch: RecordBatch): void {
    buffered.push(batch);
    this.#bufferedBytes += batch.sizeBytes;
    if (this.#bufferedBytes > BUFFERED_BYTES_MAX) this.#buffered = undefined;
  }
}
