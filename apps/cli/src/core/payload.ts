import type { MessageHeaders } from '@trunkline/bus';
import { messageVersion } from '@trunkline/bus/internal';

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
  return textOf(bytes) ?? `base64:${bytes.toBase64()}`;
}

/** Header names and values, in order. */
export type HeaderList = readonly { readonly key: string; readonly value: Uint8Array | null }[];

/** The last value of each header that is not null. */
export function headersByName(headers: HeaderList): MessageHeaders {
  return new Map(headers.flatMap(({ key, value }) => (value === null ? [] : [[key, value] as const])));
}

/** The version of a payload as it is printed. Undefined for version 1, which is that of every contract without versions. */
export function shownVersion(headers: MessageHeaders): number | undefined {
  const version = messageVersion(headers);
  return version === 1 ? undefined : version;
}

/** What precedes a payload in text output. */
export function versionLabel(version: number | undefined): string {
  return version === undefined ? '' : `(version ${version}) `;
}
