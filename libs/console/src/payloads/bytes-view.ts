import type { BytesView } from './api-types.js';

/** A view of the same memory. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const STRICT = { fatal: true, ignoreBOM: true };
const strict = new TextDecoder('utf-8', STRICT);

/** Decodes at most `maxBytes`, without splitting a character. Undefined if those bytes are not UTF-8. */
export function utf8Prefix(bytes: Uint8Array, maxBytes: number): string | undefined {
  const isCut = bytes.byteLength > maxBytes;
  try {
    // A streaming decoder holds back a split character, so it cannot be used for the next payload.
    return (isCut ? new TextDecoder('utf-8', STRICT) : strict).decode(bytes.subarray(0, maxBytes), { stream: isCut });
  } catch {
    return undefined;
  }
}

export function hexPrefix(bytes: Uint8Array, maxBytes: number): string {
  return asBuffer(bytes).toString('hex', 0, maxBytes);
}

/** Shows bytes as text if they are UTF-8, and otherwise in hexadecimal. */
export function bytesView(bytes: Uint8Array, maxBytes: number): BytesView {
  const text = utf8Prefix(bytes, maxBytes);
  return {
    ...(text === undefined ? { text: hexPrefix(bytes, maxBytes), isHex: true } : { text }),
    ...(bytes.byteLength > maxBytes && { isTruncated: true }),
  };
}
