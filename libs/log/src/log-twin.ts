import type { Offset } from '@trunkline/kernel';
import { batchesIn, type RecordBatch } from '@trunkline/records';
import type { PartitionLog } from './partition-log.js';

/** Read and copied at a time. */
const COPIED_BYTES = 1024 * 1024;
/** Batches remembered for the moment in which both logs come to the same end; with more of them it is tried again. */
const REMEMBERED_BYTES_MAX = 16 * 1024 * 1024;

/** Who gives his batches to a twin. */
export type TwinSource = Pick<PartitionLog, 'startOffset' | 'endOffset' | 'durableEnd' | 'epochForOffset' | 'read'>;

/**
 * A copy of a log in the making. It copies what is durable; as that never reaches the end of a log that is written to,
 * the newest batches are remembered, and in one turn of the event loop given to the copy, which from then on gets every
 * batch in the turn in which the log gets it.
 */
export class LogTwin {
  #remembered: RecordBatch[] | undefined;
  #rememberedFrom = 0;
  #rememberedBytes = 0;
  #isJoined = false;
  #broken: Error | undefined;

  constructor(readonly log: PartitionLog) {}

  /** It has everything that the source has, and gets everything. */
  get isJoined(): boolean {
    return this.#isJoined;
  }
  /** Why it misses a batch, though it was joined. */
  get broken(): Error | undefined {
    return this.#broken;
  }

  /** Copies the next batches, and returns their bytes. 0: there is nothing durable that it has not. */
  async copy(source: TwinSource): Promise<number> {
    const { log } = this;
    if (log.endOffset < source.startOffset) await log.restartAt(source.startOffset);
    const from = log.endOffset;
    if (from >= source.durableEnd) return 0;
    const { chunks, sizeBytes } = await source.read(from, source.durableEnd, COPIED_BYTES, true);
    for (const chunk of chunks) {
      for (const batch of batchesIn(chunk)) {
        // A log may begin inside a batch; its copy begins with that batch, and its start moves later.
        if (batch.baseOffset < log.endOffset) await log.restartAt(batch.baseOffset);
        log.appendAsFollower([batch]);
      }
    }
    await log.flush();
    return sizeBytes;
  }

  /** Joins in this very turn when it can; else it gets ready to, and more is to be copied first. */
  join(source: TwinSource): boolean {
    const { log } = this;
    if (log.endOffset < source.endOffset) {
      if (this.#remembered === undefined) {
        this.#remembered = [];
        this.#rememberedFrom = source.endOffset;
        this.#rememberedBytes = 0;
      }
      if (log.endOffset < this.#rememberedFrom) return false;
      for (const batch of this.#remembered) if (batch.baseOffset >= log.endOffset) log.appendAsFollower([batch]);
    }
    this.#remembered = undefined;
    this.#isJoined = true;
    return true;
  }

  /** The source has appended a batch. */
  appended(batch: RecordBatch): void {
    if (this.#isJoined) this.#append(batch);
    else if (this.#remembered !== undefined) this.#remember(this.#remembered, batch);
  }

  /** Everything from `to` on is gone in the source. Nothing is appended meanwhile. */
  async truncateTo(to: Offset): Promise<void> {
    this.#remembered = undefined;
    // Also at the end: the copy must forget a leader epoch that starts there, as the source has.
    if (to <= this.log.endOffset) await this.log.truncateTo(to);
  }

  /** It is a copy in the making again. */
  leave(): void {
    this.#isJoined = false;
    this.#broken = undefined;
  }

  #append(batch: RecordBatch): void {
    if (this.#broken !== undefined) return; // With a gap it would be no copy.
    try {
      this.log.appendAsFollower([batch]);
    } catch (reason) {
      this.#broken = reason instanceof Error ? reason : new Error(String(reason));
    }
  }

  #remember(remembered: RecordBatch[], batch: RecordBatch): void {
    remembered.push(batch);
    this.#rememberedBytes += batch.sizeBytes;
    if (this.#rememberedBytes > REMEMBERED_BYTES_MAX) this.#remembered = undefined;
  }
}
