import { TrunklineError } from '@trunkline/bus';
import { HEADER, type MessageHeaders, type PayloadCopy } from '@trunkline/bus/engine';

/** What the `headers` column holds besides the headers. */
export interface RowExtras {
  readonly copy: PayloadCopy | undefined;
  /** Whether `due_at_ms` is the end of a delay, by the database's clock. */
  readonly isDatabaseTime: boolean;
  /** The label of the server that the row was written for. */
  readonly server: string | undefined;
}

type StoredCopy = Omit<PayloadCopy, 'bytes'> & { readonly base64: string };

/**
 * One element of the JSON array in the `headers` column. The copy of a large payload follows its ticket's key, the
 * clock of the due time follows `ce_time`, and the server's label follows `ce_specversion`, which is then the first entry.
 * So they need no columns of their own.
 */
type Entry = readonly [name: string, base64: string, extra?: StoredCopy | string];

const SERVER_PREFIX = 'to:';
/** The text in front of a server's label. No header can produce it: names are escaped, and values are base64. */
export const SERVER_MARK = `","${SERVER_PREFIX}`;

/** The copy must fit into a string, and into a text column, as base64. */
const COPY_BYTES_MAX = 268_435_456;

/** Throws `MESSAGE_TOO_LARGE` if a row cannot hold the copy. Without it, the payload could expire while the row waits. */
export function checkCopy(channel: string, copy: PayloadCopy | undefined): void {
  if (copy === undefined || copy.bytes.byteLength <= COPY_BYTES_MAX) return;
  const detail = `the payload has ${copy.bytes.byteLength} bytes, over the outbox's limit of ${COPY_BYTES_MAX}`;
  throw new TrunklineError('MESSAGE_TOO_LARGE', `${channel}: ${detail}; store it yourself and send a reference`);
}

export function encodeHeaders(headers: MessageHeaders, { copy, isDatabaseTime, server }: RowExtras): string {
  const entries = Array.from(headers, ([name, bytes]): Entry => {
    const value = bytes.toBase64();
    if (copy !== undefined && name === HEADER.ceDataRef)
      return [name, value, { base64: copy.bytes.toBase64(), ...detailsOf(copy) }];
    return isDatabaseTime && name === HEADER.ceTime ? [name, value, 'database'] : [name, value];
  });
  const at = entries.findIndex(([name]) => name === HEADER.ceSpecVersion);
  if (server === undefined || at === -1) return JSON.stringify(entries);
  return JSON.stringify([[...entries[at]!, SERVER_PREFIX + server], ...entries.toSpliced(at, 1)]);
}

function detailsOf({ queue, expiresAtMs, retentionMs }: Omit<PayloadCopy, 'bytes'>): Omit<PayloadCopy, 'bytes'> {
  return { queue, expiresAtMs, retentionMs };
}

export function decodeHeaders(text: string): RowExtras & { readonly headers: MessageHeaders } {
  const entries = JSON.parse(text) as readonly Entry[];
  const extras = entries.map(([, , extra]) => extra);
  const copy = extras.find((extra) => typeof extra === 'object');
  const [first] = extras;
  return {
    headers: new Map(entries.map(([name, base64]) => [name, new Uint8Array(Buffer.from(base64, 'base64'))])),
    copy: copy && { bytes: Buffer.from(copy.base64, 'base64'), ...detailsOf(copy) },
    isDatabaseTime: extras.includes('database'),
    server:
      typeof first === 'string' && first.startsWith(SERVER_PREFIX) ? first.slice(SERVER_PREFIX.length) : undefined,
  };
}
