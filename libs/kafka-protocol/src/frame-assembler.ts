import { takeFirst } from '@trunkline/kernel';
import { FRAME_SIZE_BYTES } from './frame.js';

/** Smaller chunks are copied together, so that a peer that sends byte by byte does not cost one view per byte. */
const SMALL_CHUNK_BYTES = 4 * 1024;
const GATHER_BUFFER_BYTES = 64 * 1024;

/**
 * Splits a byte stream into size-prefixed frames, however the bytes are chunked. Brokers and clients both use it.
 *
 * Chunks that are adjacent in memory become one view, so a frame is copied only if it spans separate buffers, and then
 * only once. Memory is allocated for the bytes that have arrived, never for the size that a frame announces.
 *
 * @example
 * assembler.push(bytes);
 * for (let frame = assembler.next(); frame !== undefined; frame = assembler.next()) handle(frame);
 */
export class FrameAssembler {
  #chunks: Uint8Array[] = [];
  /** Bytes of the first chunk that are consumed. */
  #offset = 0;
  #bufferedBytes = 0;
  #gatherBuffer: Uint8Array | undefined;
  #gatheredBytes = 0;

  /**
   * @param checkSize Throws the caller's own error for an announced size that is negative or otherwise unacceptable.
   *   The stream cannot be read past such a size.
   */
  constructor(private readonly checkSize: (size: number) => unknown) {}

  /** Bytes that were pushed and have not been returned in a frame. */
  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  /** Adds bytes. The caller must not modify them afterwards, because frames may be views of them. */
  push(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const last = this.#chunks.at(-1);
    this.#bufferedBytes += bytes.length;
    if (last === undefined) this.#chunks = [bytes];
    else if (bytes.length >= SMALL_CHUNK_BYTES || isAdjacent(last, bytes)) this.#append(last, bytes);
    else this.#append(last, this.#gather(bytes));
  }

  /** The next frame without its size prefix, or undefined if it is incomplete. Throws what `checkSize` throws. */
  next(): Uint8Array | undefined {
    if (this.#bufferedBytes < FRAME_SIZE_BYTES) return undefined;
    const first = this.#chunks[0]!;
    const at = this.#offset;
    const size = first.length - at >= FRAME_SIZE_BYTES ? int32At(first, at) : this.#splitSize();
    this.checkSize(size);
    const total = FRAME_SIZE_BYTES + size;
    if (this.#bufferedBytes < total) return undefined;
    this.#bufferedBytes -= total;
    const end = at + total;
    if (end > first.length) return this.#copyOut(total).subarray(FRAME_SIZE_BYTES);
    if (end === first.length) takeFirst(this.#chunks);
    this.#offset = end === first.length ? 0 : end;
    return first.subarray(at + FRAME_SIZE_BYTES, end);
  }

  #append(last: Uint8Array, bytes: Uint8Array): void {
    if (!isAdjacent(last, bytes)) return void this.#chunks.push(bytes);
    this.#chunks[this.#chunks.length - 1] = new Uint8Array(last.buffer, last.byteOffset, last.length + bytes.length);
  }

  #gather(bytes: Uint8Array): Uint8Array {
    if (this.#gatherBuffer === undefined || this.#gatheredBytes + bytes.length > GATHER_BUFFER_BYTES) {
      this.#gatherBuffer = new Uint8Array(GATHER_BUFFER_BYTES);
      this.#gatheredBytes = 0;
    }
    const copy = this.#gatherBuffer.subarray(this.#gatheredBytes, this.#gatheredBytes + bytes.length);
    copy.set(bytes);
    this.#gatheredBytes += bytes.length;
    return copy;
  }

  #copyOut(total: number): Uint8Array {
    const frame = new Uint8Array(total);
    let consumedChunks = 0;
    for (let copied = 0; copied < total;) {
      const chunk = this.#chunks[consumedChunks]!;
      const part = chunk.subarray(this.#offset, this.#offset + total - copied);
      frame.set(part, copied);
      copied += part.length;
      this.#offset += part.length;
      if (this.#offset < chunk.length) break;
      this.#offset = 0;
      consumedChunks += 1;
    }
    this.#chunks.splice(0, consumedChunks);
    return frame;
  }

  /** Reads a size prefix that spans chunks. */
  #splitSize(): number {
    let size = 0;
    let at = this.#offset;
    for (let index = 0, left = FRAME_SIZE_BYTES; left > 0; index++, at = 0) {
      const chunk = this.#chunks[index]!;
      for (; left > 0 && at < chunk.length; left--) size = (size << 8) | chunk[at++]!;
    }
    return size;
  }
}

function int32At(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
}

function isAdjacent(before: Uint8Array, after: Uint8Array): boolean {
  return before.buffer === after.buffer && before.byteOffset + before.length === after.byteOffset;
}
