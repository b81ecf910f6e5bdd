/** A shared empty byte array. */
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** The sum of the chunks' lengths, in bytes. */
export function byteLength(chunks: readonly Uint8Array[]): number {
  let total = 0;
  for (const chunk of chunks) total += chunk.byteLength;
  return total;
}

/** Copies the chunks into one new array. A single chunk is returned without copying. Avoid it on hot paths. */
export function concatBytes(chunks: readonly Uint8Array[]): Uint8Array {
  if (chunks.length === 1) return chunks[0]!;
  const result = new Uint8Array(byteLength(chunks));
  let at = 0;
  for (const chunk of chunks) {
    result.set(chunk, at);
    at += chunk.byteLength;
  }
  return result;
}

/** Compares two byte arrays. The comparison is not constant-time. */
export function bytesEqual(left: Uint8Array, right: Uint8Array): boolean {
  if (left.byteLength !== right.byteLength) return false;
  for (let at = 0; at < left.byteLength; at++) if (left[at] !== right[at]) return false;
  return true;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });

/** Size of the slab that short strings share: large enough to allocate rarely, small enough to retain cheaply. */
const TEXT_SLAB_BYTES = 16 * 1024;
/** Longer strings get their own allocation. */
const SHARED_LENGTH_MAX = 1024;
const UTF8_BYTES_MAX = 3;
let textSlab = new ArrayBuffer(TEXT_SLAB_BYTES);
let textSlabAt = 0;

/**
 * Encodes a string as UTF-8.
 *
 * A short result is a view on a shared slab and is never overwritten. Allocating an array per string would cost about
 * three times as much, plus the garbage collection.
 */
export function utf8(text: string): Uint8Array {
  const { length } = text;
  if (length > SHARED_LENGTH_MAX) return encoder.encode(text);
  if (TEXT_SLAB_BYTES - textSlabAt < length * UTF8_BYTES_MAX) {
    textSlab = new ArrayBuffer(TEXT_SLAB_BYTES);
    textSlabAt = 0;
  }
  // Most strings are ASCII, so a view of one byte per character is usually the final result.
  let bytes = new Uint8Array(textSlab, textSlabAt, length);
  if (encoder.encodeInto(text, bytes).read < length) {
    const remaining = new Uint8Array(textSlab, textSlabAt);
    bytes = remaining.subarray(0, encoder.encodeInto(text, remaining).written);
  }
  textSlabAt += bytes.length;
  return bytes;
}

/** Decodes UTF-8. Invalid sequences become U+FFFD. */
export function fromUtf8(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}
