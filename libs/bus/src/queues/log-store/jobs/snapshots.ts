import { channelFor, fromUtf8, utf8 } from '@trunkline/kernel';
import { readHistory } from '../../../engine-kit/read-history.js';
import { type JobEntry, isFinished } from './job-table.js';
import { KEY_PREFIX } from './operations.js';
import { Replica } from './replica.js';
import type { Reservation } from './reservations.js';
import { NO_HEADERS, type StateDependencies, type StateWriter } from './state-writer.js';
import { engineFor } from '../../../core/engine-roles.js';

export const CHUNK_CHARACTERS_MAX = 65_536;
const TOMBSTONES_PER_WRITE = 500;

/** Announces a complete snapshot of the state log up to `position`. Its chunks are later records of that log. */
export interface SnapshotMarker {
  readonly token: string;
  readonly position: number;
  readonly chunks: number;
}

/** A job without an entry shares that of the previous job. */
type Row =
  | readonly ['job', id: string, entry?: JobEntry]
  | readonly ['reservation', key: string, reservation: Reservation]
  | readonly ['discarded', key: string]
  | readonly ['attachment', key: string, offset: number]
  | readonly ['keep', ms: number, count: number, createdAtMs: number];

/** Reads the snapshots of a queue's state log. */
export class SnapshotReader {
  constructor(
    private readonly deps: Pick<StateDependencies, 'engine' | 'clock'>,
    private readonly queue: string,
  ) {}

  /** The complete snapshots, newest first. */
  async markers(signal: AbortSignal): Promise<SnapshotMarker[]> {
    const markers = new Map<string, SnapshotMarker>();
    const channel = channelFor(this.queue, 'snapshots');
    for await (const { key, value } of readHistory(this.deps, channel, { catchUp: true }, signal)) {
      if (key === null) continue;
      if (value === null) markers.delete(fromUtf8(key));
      else markers.set(fromUtf8(key), JSON.parse(fromUtf8(value)) as SnapshotMarker);
    }
    return [...markers.values()].sort((a, b) => b.position - a.position);
  }

  /** Undefined if chunks are missing, which is normal once a newer snapshot exists. */
  async read({ token, position, chunks }: SnapshotMarker, signal: AbortSignal): Promise<Replica | undefined> {
    const replica = new Replica();
    replica.position = position;
    const { table } = replica;
    let entry: JobEntry | undefined;
    let next = 0;
    const since = { offset: position + 1 };
    for await (const { key, value } of readHistory(this.deps, channelFor(this.queue, 'jobs'), { since }, signal)) {
      if (key === null || value === null || fromUtf8(key) !== chunkKey(token, next)) continue;
      for (const row of JSON.parse(fromUtf8(value)) as Row[]) {
        if (row[0] === 'reservation') table.reservations.set(...splitReservationKey(row[1]), row[2]);
        else if (row[0] === 'discarded') table.discarded.add(row[1]);
        else if (row[0] === 'attachment') replica.attachments.set(row[1], row[2]);
        else if (row[0] === 'keep') [, table.keepMs, table.keepCount, table.createdAtMs] = row;
        else if ((entry = row[2] ?? entry)) (isFinished(entry) ? table.finished : table.unfinished).set(row[1], entry);
      }
      if (++next === chunks) return replica;
    }
    return undefined;
  }
}

/**
 * Bounds the state log. Every record has its own key, so compaction removes only what a snapshot covers and a tombstone
 * has deleted. The order of the remaining operations never changes. Any number of processes may write snapshots.
 */
export class Snapshots extends SnapshotReader {
  readonly #markerChannel: string;
  readonly #engine: StateDependencies['engine'];

  constructor(
    deps: StateDependencies,
    private readonly writer: StateWriter,
  ) {
    super(deps, writer.queue);
    this.#engine = deps.engine;
    this.#markerChannel = channelFor(writer.queue, 'snapshots');
  }

  /** Stores the replica as it is now, then deletes the records that the snapshot makes obsolete. */
  async write(replica: Replica, signal: AbortSignal): Promise<void> {
    const engine = this.#engine;
    const { position } = replica;
    const obsolete = [...replica.records, ...replica.takeUnusedAttachments()];
    const token = this.writer.token();
    let chunks = 0;
    // A character takes up to three bytes.
    for (const chunk of chunksOf(
      rowsOf(replica),
      Math.min(CHUNK_CHARACTERS_MAX, engineFor(engine, 'rest').capabilities.maxMessageBytes / 4),
    )) {
      signal.throwIfAborted();
      await this.writer.put(chunkKey(token, chunks++), utf8(chunk), NO_HEADERS);
    }
    const value = utf8(JSON.stringify({ token, position, chunks } satisfies SnapshotMarker));
    await engine.publish([{ channel: this.#markerChannel, key: utf8(token), value, headers: NO_HEADERS }]);
    await this.#delete(this.writer.channel, obsolete);
    const older = (await this.markers(signal)).filter((marker) => marker.position < position);
    await this.#delete(
      this.#markerChannel,
      older.map((marker) => marker.token),
    );
  }

  async #delete(channel: string, keys: readonly string[]): Promise<void> {
    for (let at = 0; at < keys.length; at += TOMBSTONES_PER_WRITE) {
      const some = keys.slice(at, at + TOMBSTONES_PER_WRITE);
      await this.#engine.publish(some.map((key) => ({ channel, key: utf8(key), value: null, headers: NO_HEADERS })));
    }
  }
}

/** Splits the key of a reservation, `<enqueueId> <id>`. An enqueue id contains no space. */
function splitReservationKey(key: string): [id: string, enqueueId: string] {
  const at = key.indexOf(' ');
  return [key.slice(at + 1), key.slice(0, at)];
}

function chunkKey(token: string, index: number): string {
  return `${KEY_PREFIX.snapshot}${token} ${index}`;
}

/** Copies the replica immediately, and creates the rows on demand. */
function rowsOf({ table, attachments }: Replica): Iterable<Row> {
  const jobs = [table.unfinished, table.finished].map((map) => ({ ids: [...map.keys()], entries: [...map.values()] }));
  const reservations = [...table.reservations];
  const discarded = [...table.discarded];
  const keys = [...attachments.keys()];
  const offsets = [...attachments.values()];
  const keep: Row = ['keep', table.keepMs, table.keepCount, table.createdAtMs];
  return (function* (): Generator<Row> {
    yield keep;
    for (const { ids, entries } of jobs) {
      for (const [at, id] of ids.entries())
        yield at > 0 && entries[at] === entries[at - 1] ? ['job', id] : ['job', id, entries[at]!];
    }
    for (const [id, enqueueId, reservation] of reservations) yield ['reservation', `${enqueueId} ${id}`, reservation];
    for (const key of discarded) yield ['discarded', key];
    for (const [at, key] of keys.entries()) yield ['attachment', key, offsets[at]!];
  })();
}

function* chunksOf(rows: Iterable<Row>, charactersMax: number): Generator<string> {
  let chunk = '';
  for (const row of rows) {
    const text = JSON.stringify(row);
    if (chunk !== '' && chunk.length + text.length > charactersMax) {
      yield `[${chunk}]`;
      chunk = '';
    }
    chunk += chunk === '' ? text : `,${text}`;
  }
  yield `[${chunk}]`;
}
