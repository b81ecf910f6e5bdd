const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Bytes as text; undefined when they are not UTF-8. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Text as it is, other bytes as `base64:...`, nothing as null. */
export function payloadText(bytes: Uint8Array | null): string | null {
  if (bytes === null) return null;
  return textOf(bytes) ?? `base64:${Buffer.from(bytes).toString('base64')}`;
}
