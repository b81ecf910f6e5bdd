import { Buffer } from 'node:buffer';
import { type ConnectOptions, EMPTY_BYTES } from '@trunkline/kernel';

/** The memory cost of an idle connection. */
const SLAB_BYTES_MIN = 8 * 1024;
const SLAB_BYTES_MAX = 1024 * 1024;
const GROWTH = 8;
/** The limit on one socket read, so that other sockets are not starved. */
const READ_BYTES_MAX = 256 * 1024;

export type CreateView = (memory: ArrayBuffer, at: number, length: number) => Uint8Array;

export const plainView: CreateView = (memory, at, length) => new Uint8Array(memory, at, length);

export const bufferView: CreateView = (memory, at, length) => Buffer.from(memory, at, length);

/**
 * A buffer that a socket reads into, whose contents are passed on without copying.
 *
 * Each read follows the previous one in memory that has never been handed out, so receivers may keep views
 * indefinitely. An old slab is garbage collected once no view refers to it. Pooling slabs would save a few percent of a
 * busy receiver's time, but every holder of a view would have to release it.
 */
export class Slab {
  #memory = uninitializedMemory(SLAB_BYTES_MIN);
  #size = SLAB_BYTES_MIN;
  #at = 0;
  #wasFilled = false;
  #buffer = new Uint8Array(this.#memory);

  constructor(private readonly viewOf: CreateView) {}

  /** Returns the buffer for the next read. */
  nextBuffer(): Uint8Array {
    return this.#buffer;
  }

  /** Returns the `count` bytes that were just read, and prepares the buffer for the next read. */
  take(count: number): Uint8Array {
    const bytes = this.viewOf(this.#memory, this.#at, count);
    if (count === this.#buffer.length) this.#wasFilled = true;
    this.#at += count;
    if (this.#size - this.#at < this.#size / 16) this.#renew();
    this.#buffer = new Uint8Array(this.#memory, this.#at, Math.min(READ_BYTES_MAX, this.#size - this.#at));
    return bytes;
  }

  /** Allocates the next slab: a larger one if a read filled its buffer, and otherwise a smaller one. */
  #renew(): void {
    const size = this.#wasFilled ? this.#size * GROWTH : this.#size / GROWTH;
    this.#size = Math.min(SLAB_BYTES_MAX, Math.max(SLAB_BYTES_MIN, size));
    this.#memory = uninitializedMemory(this.#size);
    this.#at = 0;
    this.#wasFilled = false;
  }
}

function uninitializedMemory(size: number): ArrayBuffer {
  return Buffer.allocUnsafeSlow(size).buffer;
}

/** Enough for small responses, and for the start of a large one, whose receiver supplies a buffer for the rest. */
const SHARED_BYTES = 32 * 1024;
let shared: Uint8Array | undefined;

/**
 * A read buffer for receivers that keep no views. A read goes into the buffer that the receiver supplies, or else into
 * one that all such sockets share. Sharing is safe because each read is processed before the next one starts.
 */
export class SharedSlab {
  #buffer: Uint8Array = EMPTY_BYTES;

  constructor(private readonly supplyBuffer: ConnectOptions['room']) {}

  nextBuffer(): Uint8Array {
    this.#buffer = this.supplyBuffer?.() ?? (shared ??= Buffer.allocUnsafeSlow(SHARED_BYTES));
    return this.#buffer;
  }

  take(count: number): Uint8Array {
    return this.#buffer.subarray(0, count);
  }
}
