import { HEADER, type MessageHeaders, type PayloadCopy } from '@trunkline/bus/engine';

/**
 * One element of the JSON array in the `headers` column. The copy of a large payload follows its ticket's key, so it needs
 * no column of its own, and a relay of an earlier release ignores it.
 */
type Entry = readonly [name: string, base64: string, copy?: Omit<PayloadCopy, 'bytes'> & { readonly base64: string }];

/** The copy must fit into a string, and into a text column, as base64. */
const COPY_BYTES_MAX = 268_435_456;

export function encodeHeaders(headers: MessageHeaders, copy: PayloadCopy | undefined): string {
  const entries = Array.from(headers, ([name, bytes]): Entry =>
    copy !== undefined && copy.bytes.byteLength <= COPY_BYTES_MAX && name === HEADER.ceDataRef
      ? [name, toBase64(bytes), { base64: toBase64(copy.bytes), queue: copy.queue, expiresAtMs: copy.expiresAtMs }]
      : [name, toBase64(bytes)],
  );
  return JSON.stringify(entries);
}

export function decodeHeaders(text: string): { headers: MessageHeaders; copy: PayloadCopy | undefined } {
  const entries = JSON.parse(text) as readonly Entry[];
  const copy = entries.find(([name]) => name === HEADER.ceDataRef)?.[2];
  return {
    headers: new Map(entries.map(([name, base64]) => [name, new Uint8Array(Buffer.from(base64, 'base64'))])),
    copy: copy && { bytes: Buffer.from(copy.base64, 'base64'), queue: copy.queue, expiresAtMs: copy.expiresAtMs },
  };
}

function toBase64({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('base64');
}
