import { ApiError, type Compression, type CompressionType, systemCode } from '@trunkline/kernel';

type Codec = Exclude<CompressionType, 'none'>;

const MIB = 1024 * 1024;
/** Ordinary batches grow by less than this, so the time that they take is in proportion to the bytes received. */
const ORDINARY_RATIO = 32;
const INLINE_BYTES_MIN = MIB;
const INLINE_BYTES_MAX = 16 * MIB;
/** What a request may decompress to, beyond the ordinary ratio. */
const REQUEST_BYTES_MAX = 256 * MIB;

/** A batch is too large to be decompressed in the tick in which its request arrived. Never sent to a client. */
export const NEEDS_TIME_SLICE = new ApiError('REQUEST_TIMED_OUT', 'the batch must wait for a time slice');

/** The codecs for one Produce request, with a bound on the bytes that all of its batches decompress to. */
export class DecompressionBudget implements Compression {
  /** Set once the request runs in the scheduler's time slices, where a batch may grow to the topic's limit. */
  isScheduled = false;
  #leftBytes = REQUEST_BYTES_MAX;
  #error: ApiError | undefined;

  constructor(private readonly codecs: Compression) {}

  compress(type: Codec, bytes: Uint8Array): Uint8Array {
    return this.codecs.compress(type, bytes);
  }

  /** Throws {@link NEEDS_TIME_SLICE}, or a retriable ApiError if the request has used up its budget. */
  decompress(type: Codec, bytes: Uint8Array, bytesMax: number): Uint8Array {
    const ordinaryBytes = ORDINARY_RATIO * bytes.byteLength;
    if (this.#leftBytes <= 0) {
      const why = `the request decompresses to more than ${REQUEST_BYTES_MAX} bytes; send this batch again`;
      throw (this.#error ??= new ApiError('REQUEST_TIMED_OUT', why));
    }
    const inlineBytes = Math.min(INLINE_BYTES_MAX, Math.max(INLINE_BYTES_MIN, ordinaryBytes));
    const limit = this.isScheduled ? bytesMax : Math.min(bytesMax, inlineBytes);
    let spentBytes = limit; // A codec that fails may have produced this much.
    try {
      const records = this.codecs.decompress(type, bytes, limit);
      spentBytes = records.byteLength;
      return records;
    } catch (reason) {
      throw limit < bytesMax && systemCode(reason) === 'TOO_LARGE' ? NEEDS_TIME_SLICE : reason;
    } finally {
      this.#leftBytes += ordinaryBytes - spentBytes;
    }
  }
}
