import { type PreparedMessage, TrunklineError } from '@trunkline/bus';
import type { Dedupe, OutboxMessage } from '@trunkline/bus/engine';
import { DATABASE_NOW_MS } from './database-clock.js';
import { type RowExtras, decodeHeaders, encodeHeaders } from './outbox-headers.js';

/** An unsent message with its position in the table. */
export interface OutboxRow extends PreparedMessage, RowExtras {
  readonly position: string;
  /** The start of the transaction that wrote it, in seconds since the epoch. */
  readonly writtenAt: string;
  /** Its send had not stored its message when the transaction committed, and no longer can. */
  readonly isPlaceholder: boolean;
}

/** A `delayMs` replaces the message's due time, and counts from the database's clock. */
export interface NewRow extends OutboxMessage, Pick<RowExtras, 'server'> {}

export const COLUMNS = 'channel, key, value, headers, due_at_ms, dedupe';

/** The expressions for {@link COLUMNS}, and their parameters. */
export function encodeRow({ message, dueAtMs, delayMs, copy, server }: NewRow): {
  values: string;
  parameters: unknown[];
} {
  const { channel, key, value, headers, dedupe } = message;
  const isDatabaseTime = delayMs !== undefined && dueAtMs !== undefined;
  return {
    values: `$1, $2, $3, $4, ${isDatabaseTime ? `${DATABASE_NOW_MS} + $5` : '$5'}, $6`,
    parameters: [
      channel,
      bytea(key),
      bytea(value),
      encodeHeaders(headers, { copy, isDatabaseTime, server }),
      isDatabaseTime ? Math.ceil(Math.max(delayMs, 0)) : (dueAtMs ?? null),
      dedupe === undefined ? null : JSON.stringify(dedupe),
    ],
  };
}

function bytea(bytes: Uint8Array | null | undefined): Buffer | null {
  return bytes === null || bytes === undefined ? null : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export function toOutboxRow(row: Readonly<Record<string, unknown>>): OutboxRow {
  const { position, channel, key, value, headers, due: dueAtMs, dedupe } = row;
  if (typeof position !== 'string' || typeof channel !== 'string' || typeof headers !== 'string') {
    throw new TrunklineError(
      'MISUSE',
      'the outbox table has a row with unexpected column types; create the table with outbox.definition',
    );
  }
  const { headers: decoded, ...extras } = decodeHeaders(headers);
  const message = {
    channel,
    ...(key instanceof Uint8Array && { key }),
    value: value instanceof Uint8Array ? value : null,
    ...(typeof dedupe === 'string' && { dedupe: JSON.parse(dedupe) as Dedupe }),
    headers: decoded,
  };
  const parsed = {
    position,
    writtenAt: String(row['written']),
    message,
    ...extras,
    isPlaceholder: typeof row['refused'] === 'string',
  };
  return typeof dueAtMs === 'string' ? { ...parsed, dueAtMs: Number(dueAtMs) } : parsed;
}
