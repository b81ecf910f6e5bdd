import { utf8 } from './bytes.js';

/** Enough for the usual headers of a request, with those of a trace. */
const HEADROOM_BYTES = 512;
/** Shorter messages share slabs, so their copies need no buffers of their own. The upper bound limits the scratch. */
const TEXT_LENGTH = { min: 8_192, max: 65_536 } as const;
const UTF8_BYTES_MAX = 3;

const encoder = new TextEncoder();
const withHeadroom = new WeakSet<Uint8Array>();
const forgetful = new WeakSet<object>();
let scratch: Uint8Array | undefined;

/**
 * Like `utf8`, but leaves space before a long text, so that a frame around it needs no second buffer. V8 runs full
 * garbage collections in proportion to the bytes of new buffers.
 */
export function utf8WithHeadroom(text: string): Uint8Array {
  if (text.length < TEXT_LENGTH.min || text.length > TEXT_LENGTH.max) return utf8(text);
  scratch ??= new Uint8Array(UTF8_BYTES_MAX * TEXT_LENGTH.max);
  const { written } = encoder.encodeInto(text, scratch);
  const bytes = new Uint8Array(new ArrayBuffer(HEADROOM_BYTES + written), HEADROOM_BYTES);
  bytes.set(scratch.subarray(0, written));
  withHeadroom.add(bytes);
  return bytes;
}

/**
 * Returns a view of `length` zeros followed by `bytes`, if `utf8WithHeadroom` has left that much space. Only the first
 * caller gets the space.
 */
export function takeHeadroom(bytes: Uint8Array, length: number): Uint8Array | undefined {
  if (length > HEADROOM_BYTES || !withHeadroom.delete(bytes)) return undefined;
  return new Uint8Array(bytes.buffer, HEADROOM_BYTES - length);
}

/** Declares that the `encode` of a codec keeps no reference to the bytes that it returns. Returns `encode`. */
export function forgettingResult<T>(encode: (value: T) => Uint8Array): (value: T) => Uint8Array {
  forgetful.add(encode);
  return encode;
}

/**
 * Call this for each result of a codec's `encode`. A frame's buffer may be freed, so no frame may share it with bytes
 * that an application's own codec may have cached.
 */
export function protectIfKept(bytes: Uint8Array, encode: object): void {
  if (bytes.byteLength >= TEXT_LENGTH.min && !forgetful.has(encode)) withHeadroom.delete(bytes);
}
