import { EMPTY_BYTES, utf8 } from '@trunkline/kernel';
import { BATCH_LIMITS, BATCH_MARKER_BYTES } from './format.js';

const SIZE_BYTES = 4;
const INTEGER_BYTES_MAX = 5;
/** Buffers double up to the maximum, so that an idle connection holds little. */
const BUFFER_BYTES_MIN = 1024;
const BUFFER_BYTES_MAX = 64 * 1024;
/** Larger byte fields become chunks of their own, without a copy. */
const COPIED_BYTES_MAX = 8 * 1024;

/** Collects the fields of frames in size-prefixed batches. It never overwrites the bytes that it has handed out. */
export class BatchWriter {
  #buffer = EMPTY_BYTES;
  /** The start of the buffer's bytes that have not been added to the output as a chunk yet. */
  #from = 0;
  #at = 0;
  #chunks: Uint8Array[] = [];
  #chunkBytes = 0;
  /** The current batch: its frames, and the position of its size prefix in its buffer and in the output. */
  #frames = 0;
  #header = EMPTY_BYTES;
  #headerAt = 0;
  #batchFrom = 0;

  constructor(private readonly batchBytesMax: number = BATCH_LIMITS.bytesMax) {}

  /** The bytes that the next `take` returns. */
  get bufferedBytes(): number {
    return this.#chunkBytes + this.#at - this.#from;
  }

  /** `payloadBytes` is the size of the frame's unbounded fields. */
  startFrame(kind: number, payloadBytes: number): void {
    const batchBytes = this.bufferedBytes - this.#batchFrom + payloadBytes + BATCH_LIMITS.overheadBytesMax;
    if (this.#frames === BATCH_LIMITS.framesMax || batchBytes > this.batchBytesMax) this.#endBatch();
    if (this.#frames === 0) this.#startBatch();
    this.#frames += 1;
    this.integer(kind);
  }

  /** An unsigned varint. The value is rounded down, and limited to the range from 0 to `BATCH_LIMITS.integerMax`. */
  integer(value: number): void {
    this.#reserve(INTEGER_BYTES_MAX);
    const buffer = this.#buffer;
    let rest = value > 0 ? Math.min(value, BATCH_LIMITS.integerMax) | 0 : 0;
    for (; rest > 0x7f; rest >>>= 7) buffer[this.#at++] = rest | 0x80;
    buffer[this.#at++] = rest;
  }

  text(value: string): void {
    const { length } = value;
    this.#reserve(INTEGER_BYTES_MAX + length);
    const start = this.#at;
    this.integer(length);
    const buffer = this.#buffer;
    const at = this.#at;
    let allBits = 0;
    for (let index = 0; index < length; index++) {
      const code = value.charCodeAt(index);
      allBits |= code;
      buffer[at + index] = code;
    }
    this.#at = allBits <= 0x7f ? at + length : start;
    if (allBits > 0x7f) this.bytes(utf8(value));
  }

  /** The bytes must not change afterwards. */
  bytes(value: Uint8Array): void {
    const { length } = value;
    this.integer(length);
    if (length > COPIED_BYTES_MAX) {
      this.#endChunk();
      this.#chunks.push(value);
      this.#chunkBytes += length;
      return;
    }
    this.#reserve(length);
    this.#buffer.set(value, this.#at);
    this.#at += length;
  }

  optionalBytes(value: Uint8Array | null): void {
    this.integer(value === null ? 0 : 1);
    if (value !== null) this.bytes(value);
  }

  /** Returns the batches that were written since the last call. */
  take(): Uint8Array[] {
    this.#endBatch();
    this.#endChunk();
    const chunks = this.#chunks;
    this.#chunks = [];
    this.#chunkBytes = 0;
    return chunks;
  }

  #startBatch(): void {
    this.#reserve(SIZE_BYTES + BATCH_MARKER_BYTES);
    this.#batchFrom = this.bufferedBytes;
    this.#header = this.#buffer;
    this.#headerAt = this.#at;
    this.#at += SIZE_BYTES;
    for (let count = 0; count < BATCH_MARKER_BYTES; count++) this.#buffer[this.#at++] = 0xff;
  }

  #endBatch(): void {
    if (this.#frames === 0) return;
    this.#frames = 0;
    const size = this.bufferedBytes - this.#batchFrom - SIZE_BYTES;
    for (let index = 0; index < SIZE_BYTES; index++) this.#header[this.#headerAt + index] = size >>> (24 - 8 * index);
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#buffer.length) return;
    this.#endChunk();
    const doubled = Math.min(BUFFER_BYTES_MAX, 2 * this.#buffer.length);
    this.#buffer = new Uint8Array(Math.max(bytes, doubled, BUFFER_BYTES_MIN));
    this.#from = this.#at = 0;
  }

  #endChunk(): void {
    if (this.#at === this.#from) return;
    this.#chunks.push(this.#buffer.subarray(this.#from, this.#at));
    this.#chunkBytes += this.#at - this.#from;
    this.#from = this.#at;
  }
}
