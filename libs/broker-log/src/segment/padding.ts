import type { DiskFile } from '@trunkline/kernel';
import { logFaultOf } from '../log-fault.js';

const ZEROS = new Uint8Array(64 * 1024);
/** Larger writes would use the zeros up too quickly to repay writing every byte twice. */
const PADDED_WRITE_BYTES_MAX = 16 * 1024;
/** The zeros are written before the batches that precede them, so a crash may leave zeros in place of those too. */
const ZERO_TAIL_BYTES_MAX = PADDED_WRITE_BYTES_MAX + ZEROS.byteLength;

/**
 * The zeros after the last batch of an active segment. Syncing a file that has grown also commits the file system's
 * journal, while syncing bytes that replace zeros takes one disk write. See "Padding" in docs/internals/log.md.
 */
export class Padding {
  /** The file position at which the zeros end. Batches may have overwritten them since. */
  #end = 0;
  /** The size and the end of the current series of small writes. A quiet log gets no more zeros than it has written. */
  #seriesBytes = 0;
  #seriesEnd = 0;
  #isStopped = false;

  get end(): number {
    return this.#end;
  }

  /** Counts a synced write from `start` to `end`. Returns whether it needs new zeros, which `write` must then add. */
  plan(start: number, end: number): boolean {
    if (this.#isStopped || end - start > PADDED_WRITE_BYTES_MAX) return false;
    const earlierBytes = start === this.#seriesEnd ? this.#seriesBytes : 0;
    this.#seriesBytes = earlierBytes + end - start;
    this.#seriesEnd = end;
    if (end <= this.#end || earlierBytes === 0) return false;
    this.#end = end + Math.min(earlierBytes, ZEROS.byteLength);
    return true;
  }

  /** Writes the planned zeros after a write from `start` to `end`, unless they do not fit. The caller syncs the file. */
  async write(file: DiskFile, start: number, end: number): Promise<void> {
    try {
      await file.write(end, [ZEROS.subarray(0, this.#end - end)]);
    } catch (reason) {
      if (logFaultOf(reason) !== 'shortage') throw reason;
      await file.truncate(start);
      this.#end = 0;
    }
  }

  /** Durably removes the zeros after `sizeBytes`. */
  async trim(file: DiskFile, sizeBytes: number): Promise<void> {
    await file.truncate(sizeBytes);
    await file.sync();
    this.#end = 0;
  }

  /** Starts a new series of writes. Returns whether the last one was too short to justify the zeros after `sizeBytes`. */
  expire(sizeBytes: number): boolean {
    const isExcessive = this.#end - sizeBytes > this.#seriesBytes;
    this.#seriesBytes = 0;
    return isExcessive;
  }

  /** Plans no more zeros, because the segment has been rolled. */
  stop(): void {
    this.#isStopped = true;
  }
}

/** Whether the bytes of a segment file from `position` to its end can be padding. The first batch never gets any. */
export async function isPadding(file: Pick<DiskFile, 'read'>, position: number): Promise<boolean> {
  if (position === 0) return false;
  const tail = await file.read(position, ZERO_TAIL_BYTES_MAX + 1);
  return tail.byteLength <= ZERO_TAIL_BYTES_MAX && tail.every((byte) => byte === 0);
}
