/** No bytes. */
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** The sum of the chunks' lengths, in bytes. */
export function byteLength(chunks: readonly Uint8Array[]): number {
  let total = 0;
  for (const chunk of chunks) total += chunk.byteLength;
  return total;
}

/** The chunks one behind the other in new memory; a single chunk is returned as it is. Not for hot paths. */
export function concatBytes(chunks: readonly Uint8Array[]): Uint8Array {
  if (chunks.length === 1) return chunks[0]!;
  const whole = new Uint8Array(byteLength(chunks));
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.byteLength;
  }
  return whole;
}

/** Whether both hold the same bytes. Not constant in time. */
export function bytesEqual(left: Uint8Array, right: Uint8Array): boolean {
  if (left.byteLength !== right.byteLength) return false;
  for (let at = 0; at < left.byteLength; at++) if (left[at] !== right[at]) return false;
  return true;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });

/** Memory that short texts share. Large enough to be rare, small enough that one text that is kept costs little. */
const TEXT_SLAB_BYTES = 16 * 1024;
/** Longer texts get memory of their own. */
const SHARED_LENGTH_MAX = 1024;
const UTF8_BYTES_MAX = 3;
let textSlab = new ArrayBuffer(TEXT_SLAB_BYTES);
let textSlabAt = 0;

/**
 * UTF-8 bytes of a text. Short ones are views on memory that they share, and which is never written again: memory of its
 * own for each costs three times as much (0.65 against 0.2 µs), and the garbage collector as much again.
 */
export function utf8(text: string): Uint8Array {
  const { length } = text;
  if (length > SHARED_LENGTH_MAX) return encoder.encode(text);
  if (TEXT_SLAB_BYTES - textSlabAt < length * UTF8_BYTES_MAX) {
    textSlab = new ArrayBuffer(TEXT_SLAB_BYTES);
    textSlabAt = 0;
  }
  // Most texts are ASCII: then the view that is written to is the answer.
  let bytes = new Uint8Array(textSlab, textSlabAt, length);
  if (encoder.encodeInto(text, bytes).read < length) {
    const room = new Uint8Array(textSlab, textSlabAt);
    bytes = room.subarray(0, encoder.encodeInto(text, room).written);
  }
  textSlabAt += bytes.length;
  return bytes;
}

/** The text of UTF-8 bytes; what is not UTF-8 becomes U+FFFD. */
export function fromUtf8(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}
