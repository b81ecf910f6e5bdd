import { TrunklineError } from '@trunkline/bus';
import { channelFor } from '@trunkline/kernel';
import { SERVER_MARK, encodeHeaders } from './outbox-headers.js';
import { COLUMNS, type NewRow, type OutboxRow, encodeRow, toOutboxRow } from './outbox-row.js';
import { type RelayLock, tryRelayLock } from './relay-lock.js';
import { SNAPSHOT, Snapshot, TRANSACTION_ID } from './snapshot.js';
import { type Sql, rowsOf } from './sql.js';
import type { TableLocation } from './table-location.js';

export interface WrittenRow {
  readonly position: number;
  readonly transactionId: number;
}

/** The rows of the contract `name` from the position `first` to `last`. */
export interface RowRange {
  readonly name: string;
  readonly first: number;
  readonly last: number;
}

/** Explains why a statement has not found a row waiting. */
export interface TableView {
  readonly snapshot: Snapshot;
  /** The positions of rows that the engine has rejected. */
  readonly rejected: ReadonlySet<number>;
}

export interface Poll extends TableView {
  /** The position of the oldest waiting row that this bus may send. */
  readonly oldest: number | undefined;
  /** The position of the oldest waiting row of all, if that belongs to another server. */
  readonly oldestForeign: number | undefined;
  /** Whether this transaction has the relay lock. */
  readonly isLocked: boolean;
  /** Whether this transaction is REPEATABLE READ or SERIALIZABLE. */
  readonly isAboveReadCommitted: boolean;
  /** Whether this role lacks the DELETE privilege, or is subject to row-level security. */
  readonly isRestricted: boolean;
}

/** A placeholder has this in `refused`. Unlike a rejected row, it counts as waiting. */
const PLACEHOLDER = `'unfinished'`;
const IS_WAITING = `(refused IS NULL OR refused = ${PLACEHOLDER})`;
const WRITTEN_AT = 'extract(epoch FROM written_at)::text';
/** The list is one string, because SQL libraries encode arrays differently. */
const HAS_POSITION = `position = ANY(string_to_array($1, ',')::bigint[])`;
/** Matches the row `$7` only in the transaction `$8`. A connection may already be running another one. */
const IS_OWN_ROW = `position = $7::text::bigint AND ${TRANSACTION_ID} = $8`;

/**
 * The total size of the values and headers in one batch. The row that crosses the limit is still included. A batch must
 * fit into the default `maxPendingSendBytes` of a small container.
 */
const BATCH_BYTES_MAX = 4_194_304;
/** A poll reports only this many of the newest rejected rows. */
const POLLED_REJECTED_MAX = 1_000;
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
  constructor(
    readonly name: string,
    /** With it, all statements but that of `add` use one table, whatever their `search_path` is. */
    readonly location?: TableLocation,
  ) {}

  get #table(): string {
    return this.location?.qualifiedName ?? this.name;
  }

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

  /** With `transactionId`, it rejects unless the statement runs in that transaction. */
  async add(sql: Sql, row: NewRow, transactionId?: string): Promise<void> {
    const { values, parameters } = encodeRow(row);
    const insert = `INSERT INTO ${this.name} (${COLUMNS})`;
    if (transactionId === undefined) return void (await sql.query(`${insert} VALUES (${values})`, parameters));
    const text = `${insert} SELECT ${values} WHERE ${TRANSACTION_ID} = $7 RETURNING 1`;
    if ((await rowsOf(sql, text, [...parameters, transactionId])).length > 0) return;
    const detail = 'the transaction ended before the message was stored, so it will not be sent; await the send';
    throw new TrunklineError('MISUSE', `${row.message.channel}: ${detail}`);
  }

  /** Like `add`, but needs the SELECT privilege. With `beside`, it writes only while its transaction has that row. */
  addTracked(sql: Sql, row: NewRow, beside?: WrittenRow): Promise<WrittenRow | undefined> {
    const { values, parameters } = encodeRow(row);
    const source =
      beside === undefined ? `VALUES (${values})` : `SELECT ${values} FROM ${this.#table} WHERE ${IS_OWN_ROW}`;
    return this.#write(sql, `INSERT INTO ${this.#table} (${COLUMNS}) ${source}`, parameters, beside);
  }

  addPlaceholder(sql: Sql, channel: string): Promise<WrittenRow | undefined> {
    return this.#write(
      sql,
      `INSERT INTO ${this.#table} (channel, headers, refused) VALUES ($1, '[]', ${PLACEHOLDER})`,
      [channel],
    );
  }

  /** Resolves with undefined if the placeholder was rolled back, or if its transaction has ended. */
  fill(sql: Sql, placeholder: WrittenRow, row: NewRow): Promise<WrittenRow | undefined> {
    const { values, parameters } = encodeRow(row);
    const text = `UPDATE ${this.#table} SET (${COLUMNS}, refused) = (${values}, NULL) WHERE ${IS_OWN_ROW}`;
    return this.#write(sql, text, parameters, placeholder);
  }

  /** Runs a statement that writes at most one row. `own` supplies the parameters of {@link IS_OWN_ROW}. */
  async #write(sql: Sql, text: string, parameters: unknown[], own?: WrittenRow): Promise<WrittenRow | undefined> {
    const { location } = this;
    const schema = location && location.qualifiedName === undefined ? `, ${location.ambiguousSchema} AS schema` : '';
    const returning = `${text} RETURNING position::text AS position, ${TRANSACTION_ID} AS id${schema}`;
    // TypeORM returns the rows of an UPDATE in another shape than those of a SELECT.
    const [row] = await (own === undefined
      ? rowsOf(sql, returning, parameters)
      : rowsOf(sql, `WITH written AS (${returning}) SELECT * FROM written`, [
          ...parameters,
          String(own.position),
          String(own.transactionId),
        ]));
    if (typeof row?.['schema'] === 'string') await location?.confirm(row['schema']);
    return row && { position: Number(row['position']), transactionId: Number(row['id']) };
  }

  /** The ranges in which `sql` sees a waiting row, with its snapshot, and its transaction's id if that has written. */
  async findWaiting<Range extends RowRange>(
    sql: Sql,
    ranges: readonly Range[],
  ): Promise<TableView & { readonly waiting: ReadonlySet<Range>; readonly transactionId: number }> {
    const [row = {}] = await rowsOf(
      sql,
      `SELECT string_agg(index::text, ',') FILTER (WHERE waits) AS found,
  string_agg(first::text, ',') FILTER (WHERE NOT waits) AS rejected,
  ${SNAPSHOT} AS snapshot, txid_current_if_assigned()::text AS own
FROM json_to_recordset($1::text::json) AS wanted (index int, name text, first bigint, last bigint),
LATERAL (SELECT ${IS_WAITING} AS waits FROM ${this.#table} WHERE position BETWEEN first AND last
  AND channel IN (name, name || '${channelFor('', 'high')}') AND (${IS_WAITING} OR first = last) ORDER BY position LIMIT 1) AS waiting`,
      [JSON.stringify(ranges.map(({ name, first, last }, index) => ({ index, name, first, last })))],
    );
    const waiting = new Set(toNumbers(row['found']).map((index) => ranges[index]!));
    return { waiting, ...toView(row), transactionId: Number(row['own']) };
  }

  /**
   * If a row without a `foreign` label is waiting, takes the relay lock until the transaction ends. Only its holder sends, which preserves the order.
   * The rows need a statement of their own, because this one may still see those that the previous holder has sent.
   * `withRejected` also reads the rejected rows before the oldest waiting one.
   */
  async poll(sql: Sql, lock: RelayLock, foreign: readonly string[], withRejected: boolean): Promise<Poll> {
    await this.location?.find(sql);
    const tryLock = tryRelayLock(this.name, lock);
    const rejected = `array_to_string(ARRAY(SELECT position FROM ${this.#table}
  WHERE position < coalesce(oldest, ${Number.MAX_SAFE_INTEGER}) AND NOT ${IS_WAITING}
  ORDER BY position DESC LIMIT ${POLLED_REJECTED_MAX}), ',')`;
    const [row = {}] = await rowsOf(
      sql,
      `SELECT oldest::text AS oldest, CASE WHEN first IS DISTINCT FROM oldest THEN first::text END AS other,
  ${SNAPSHOT} AS snapshot, ${withRejected ? rejected : `''`} AS rejected,
  CASE WHEN oldest IS NOT NULL THEN ${tryLock.text} END AS taken, current_setting('transaction_isolation') AS level,
  NOT has_table_privilege(outbox, 'DELETE') OR row_security_active(outbox) AS restricted,
  ${this.location?.restoreSearchPath('outbox') ?? `''`} AS path
FROM (SELECT min(position) AS first FROM ${this.#table} WHERE ${IS_WAITING}) AS waiting,
  (SELECT (SELECT position FROM ${this.#table} WHERE ${IS_WAITING}
    AND ${LABEL} !~ ALL(string_to_array($${tryLock.parameters.length + 1}, ' ')) ORDER BY position LIMIT 1) AS oldest OFFSET 0) AS own,
  (SELECT $${tryLock.parameters.length + 2}::text AS outbox) AS named`,
      [...tryLock.parameters, labelPatterns(foreign), this.#table],
    );
    const [[oldest], [oldestForeign]] = [toNumbers(row['oldest']), toNumbers(row['other'])];
    const [isLocked, isRestricted] = [row['taken'] === true, row['restricted'] === true];
    const isAboveReadCommitted = !String(row['level']).startsWith('read ');
    return { oldest, oldestForeign, isLocked, isRestricted, isAboveReadCommitted, ...toView(row) };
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

  /** The statement with which an operator gives the rows of the label `from` to the server of the label `to`. */
  relabelStatement(from: string, to: string): string {
    const [before, after] = [from, to].map((label) => `'${SERVER_MARK}${label}"'`);
    return `UPDATE ${this.#table} SET headers = replace(headers, ${before}, ${after}) WHERE strpos(${LABEL}, ${before}) > 0`;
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
      `SELECT position::text AS position, channel, key, value, headers, due_at_ms::text AS due, dedupe, refused,
  ${WRITTEN_AT} AS written FROM (
  SELECT *, sum(bytes) OVER (ORDER BY position) - bytes AS before
  FROM (SELECT *, coalesce(octet_length(value), 0) + octet_length(headers) AS bytes
    FROM ${this.#table} WHERE ${IS_WAITING} AND ${condition} AND ${LABEL} !~ ALL(string_to_array($2, ' '))
    ORDER BY position LIMIT $3) AS next
) AS sized WHERE before < $4 ORDER BY sized.position`,
      [parameter, labelPatterns(foreign), limit, BATCH_BYTES_MAX],
    );
    return rows.map(toOutboxRow);
  }

  async remove(sql: Sql, positions: readonly string[]): Promise<void> {
    if (positions.length === 0) return;
    await sql.query(`DELETE FROM ${this.#table} WHERE ${HAS_POSITION}`, [positions.join(',')]);
  }

  async clearRejected(sql: Sql): Promise<void> {
    await sql.query(`UPDATE ${this.#table} SET refused = NULL WHERE refused <> ${PLACEHOLDER}`, []);
  }

  // The statements below are the relay's. They follow a `poll`, which has set the transaction's `search_path`.

  /** The channel and the label of a row. Undefined if the row has been sent, or has no label. */
  async destinationOf(sql: Sql, position: number): Promise<{ channel: string; label: string } | undefined> {
    const text = `SELECT channel, ${LABEL} AS start FROM ${this.name} WHERE ${HAS_POSITION}`;
    const [row] = await rowsOf(sql, text, [String(position)]);
    const label = new RegExp(`${SERVER_MARK}([\\w:/]+)"`).exec(String(row?.['start']))?.[1];
    return label === undefined ? undefined : { channel: String(row?.['channel']), label };
  }

  async updateHeaders(sql: Sql, row: OutboxRow): Promise<void> {
    await sql.query(`UPDATE ${this.name} SET headers = $1 WHERE position = $2::text::bigint`, [
      encodeHeaders(row.message.headers, row),
      row.position,
    ]);
  }

  /** Deletes rows, and rejects if one remains. A policy or a trigger can prevent a deletion without an error. */
  async removeOrThrow(sql: Sql, positions: readonly string[]): Promise<void> {
    if (positions.length === 0) return;
    await sql.query(`DELETE FROM ${this.name} WHERE ${HAS_POSITION}`, [positions.join(',')]);
    if ((await this.existing(sql, positions)).size === 0) return;
    throw new Error(`DELETE leaves rows in ${this.name}; check its row-level security policies and its triggers`);
  }

  /** Rejects if the rows cannot be deleted, and leaves them in the table. */
  async checkRemovable(sql: Sql, positions: readonly string[]): Promise<void> {
    if (positions.length === 0) return;
    await sql.query('SAVEPOINT trunkline_trial', []);
    await this.removeOrThrow(sql, positions);
    await sql.query('ROLLBACK TO SAVEPOINT trunkline_trial', []);
  }

  /** By position, the `writtenAt` of those rows that exist. */
  async existing(sql: Sql, positions: readonly string[]): Promise<ReadonlyMap<string, string>> {
    if (positions.length === 0) return new Map();
    const text = `SELECT position::text AS position, ${WRITTEN_AT} AS written FROM ${this.name} WHERE ${HAS_POSITION}`;
    const rows = await rowsOf(sql, text, [positions.join(',')]);
    return new Map(rows.map((row) => [String(row['position']), String(row['written'])]));
  }

  /** Marks a row as rejected. It stays in the table with the reason and is not retried automatically. */
  async markRejected(sql: Sql, position: string, reason: string): Promise<void> {
    await sql.query(`UPDATE ${this.name} SET refused = $1 WHERE position = $2::text::bigint`, [reason, position]);
  }
}

function toView(row: Readonly<Record<string, unknown>>): TableView {
  return { snapshot: new Snapshot(row['snapshot']), rejected: new Set(toNumbers(row['rejected'])) };
}

function toNumbers(list: unknown): readonly number[] {
  return typeof list === 'string' && list !== '' ? list.split(',').map(Number) : [];
}

function labelPatterns(labels: readonly string[]): string {
  return labels.map((label) => SERVER_MARK + label).join(' ');
}
