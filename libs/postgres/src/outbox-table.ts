import { type PreparedMessage, TrunklineError } from '@trunkline/bus';
import type { Dedupe, EngineRole } from '@trunkline/bus/engine';
import { DATABASE_NOW_MS } from './database-clock.js';
import { type RowExtras, SERVER_MARK, checkCopy, decodeHeaders, encodeHeaders } from './outbox-headers.js';
import { type Sql, rowsOf, tryLock, tryLockPart } from './sql.js';

/** An unsent message with its position in the table. */
export interface OutboxRow extends PreparedMessage, RowExtras {
  readonly position: string;
}

/** The total size of the values and headers in one batch. The row that crosses the limit is still included. */
const BATCH_BYTES_MAX = 16_777_216;
/** The part of the headers that has the server's label. PostgreSQL reads it without loading a payload's copy. */
const LABEL = 'substr(headers, 1, 64)';

/**
 * The SQL statements of an outbox.
 *
 * One lock covers a server's rows: with `SKIP LOCKED`, two relays could send a key's later message before its earlier
 * one. Sent rows are deleted, and no position is stored: a sequence assigns numbers before the commit, so a reader that
 * stored the highest one would skip transactions that commit late.
 */
export class OutboxTable {
  constructor(readonly name: string) {}

  /** The `CREATE TABLE` statement. */
  get definition(): string {
    return `CREATE TABLE IF NOT EXISTS ${this.name} (
  position bigserial PRIMARY KEY,
  channel text NOT NULL,
  key bytea,
  value bytea,
  headers text NOT NULL,
  due_at_ms bigint,
  dedupe text,
  written_at timestamptz NOT NULL DEFAULT now(),
  refused text
)`;
  }

  /** A `delayMs` replaces the message's due time, and counts from the database's clock. */
  async add(
    sql: Sql,
    { message, dueAtMs }: PreparedMessage,
    { copy, server, delayMs }: Omit<RowExtras, 'isDatabaseTime'> & { readonly delayMs: number | undefined },
  ): Promise<void> {
    const { channel, key, value, headers, dedupe } = message;
    checkCopy(channel, copy);
    const isDatabaseTime = delayMs !== undefined && dueAtMs !== undefined;
    const due = isDatabaseTime ? `${DATABASE_NOW_MS} + $5` : '$5';
    await sql.query(
      `INSERT INTO ${this.name} (channel, key, value, headers, due_at_ms, dedupe) VALUES ($1, $2, $3, $4, ${due}, $6)`,
      [
        channel,
        bytea(key),
        bytea(value),
        encodeHeaders(headers, { copy, isDatabaseTime, server }),
        isDatabaseTime ? Math.ceil(Math.max(delayMs, 0)) : (dueAtMs ?? null),
        dedupe === undefined ? null : JSON.stringify(dedupe),
      ],
    );
  }

  async updateHeaders(sql: Sql, row: OutboxRow): Promise<void> {
    await sql.query(`UPDATE ${this.name} SET headers = $1 WHERE position = $2`, [
      encodeHeaders(row.message.headers, row),
      row.position,
    ]);
  }

  /** Takes the relay lock until the transaction ends. Only its holder sends, which preserves the order. */
  lock(sql: Sql, role: EngineRole | undefined): Promise<boolean> {
    return role === undefined ? tryLock(sql, this.name) : tryLockPart(sql, this.name, role);
  }

  /** The oldest waiting messages, in order, except those of the `skipped` channels and the `foreign` labels. */
  oldest(
    sql: Sql,
    limit: number,
    skipped: readonly string[],
    foreign: readonly string[],
  ): Promise<readonly OutboxRow[]> {
    return this.#select(sql, `channel <> ALL(string_to_array($1, ','))`, skipped.join(','), foreign, limit);
  }

  /** The oldest waiting message of one channel. */
  oldestOf(sql: Sql, channel: string, foreign: readonly string[]): Promise<readonly OutboxRow[]> {
    return this.#select(sql, 'channel = $1', channel, foreign, 1);
  }

  /** The channel of the oldest waiting message, if that has a `foreign` label and is older than `ageMs`. */
  async strandedChannel(sql: Sql, foreign: readonly string[], ageMs: number): Promise<string | undefined> {
    const [row] = await rowsOf(
      sql,
      `SELECT channel FROM (SELECT * FROM ${this.name} WHERE refused IS NULL ORDER BY position LIMIT 1) AS oldest
WHERE ${LABEL} LIKE ANY(string_to_array($1, ' ')) AND written_at < now() - interval '${ageMs} milliseconds'`,
      [labelPatterns(foreign)],
    );
    return row?.['channel'] as string | undefined;
  }

  /** The statement with which an operator lets any relay send the existing rows. */
  get unlabelStatement(): string {
    return `UPDATE ${this.name} SET headers = replace(headers, '${SERVER_MARK}', '","')`;
  }

  /** Every result column is one word, so that a library that converts names to camel case cannot hide one. */
  async #select(
    sql: Sql,
    condition: string,
    parameter: string,
    foreign: readonly string[],
    limit: number,
  ): Promise<readonly OutboxRow[]> {
    const rows = await rowsOf(
      sql,
      `SELECT position::text AS position, channel, key, value, headers, due_at_ms::text AS due, dedupe FROM (
  SELECT *, sum(bytes) OVER (ORDER BY position) - bytes AS before
  FROM (SELECT *, coalesce(octet_length(value), 0) + octet_length(headers) AS bytes
    FROM ${this.name} WHERE refused IS NULL AND ${condition} AND ${LABEL} NOT LIKE ALL(string_to_array($2, ' '))
    ORDER BY position LIMIT $3) AS next
) AS sized WHERE before < $4 ORDER BY sized.position`,
      [parameter, labelPatterns(foreign), limit, BATCH_BYTES_MAX],
    );
    return rows.map(toOutboxRow);
  }

  async remove(sql: Sql, positions: readonly string[]): Promise<void> {
    if (positions.length === 0) return;
    const list = `string_to_array($1, ',')::bigint[]`; // The list is one string, because SQL libraries encode arrays differently.
    await sql.query(`DELETE FROM ${this.name} WHERE position = ANY(${list})`, [positions.join(',')]);
  }

  /** Marks a row as rejected. It stays in the table with the reason and is not retried automatically. */
  async markRejected(sql: Sql, position: string, reason: string): Promise<void> {
    await sql.query(`UPDATE ${this.name} SET refused = $1 WHERE position = $2`, [reason, position]);
  }

  async clearRejected(sql: Sql): Promise<void> {
    await sql.query(`UPDATE ${this.name} SET refused = NULL WHERE refused IS NOT NULL`, []);
  }
}

function labelPatterns(prefixes: readonly string[]): string {
  return prefixes.map((prefix) => `%${SERVER_MARK}${prefix}%`).join(' ');
}

function bytea(bytes: Uint8Array | null | undefined): Buffer | null {
  return bytes === null || bytes === undefined ? null : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function toOutboxRow(row: Readonly<Record<string, unknown>>): OutboxRow {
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
  return typeof dueAtMs === 'string'
    ? { position, message, ...extras, dueAtMs: Number(dueAtMs) }
    : { position, message, ...extras };
}
