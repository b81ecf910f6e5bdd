const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes UTF-8. Returns undefined for invalid input. */
export function textOf(bytes: Uint8Array): string | undefined {
  try {
    return strict.decode(bytes);
  } catch {
    return undefined;
  }
}

/** Returns UTF-8 as text, other bytes as `base64:...`, and null as null. */
export function payloadText(bytes: Uint8Array | null): string | null {
  if (bytes === null) return null;
  return textOf(bytes) ?? `base64:${Buffer.from(bytes).toString('base64')}`;
}
