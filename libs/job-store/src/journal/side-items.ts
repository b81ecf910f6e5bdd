import { type Checkpoint, checkpointOf, isOffloaded } from '../table/checkpoints.js';
import { JobSet } from '../table/job-sets.js';
import type { JobTable } from '../table/job-table.js';
import type { JournaledMap } from '../table/journaled-map.js';
import { OutputRange } from '../table/output-range.js';
import { CANCELLED, COMPLETED } from '../table/rows.js';
import type { TenantDefaults, TenantSettings } from '../tenant-types.js';
import { type EntryReader, type EntryWriter, InvalidJournal } from './entry-bytes.js';
import { ITEM } from './format.js';

// The items of a journal that are not images of jobs. A queue that uses none of their features has none of them.

interface Codec<Value, Key = unknown> {
  write(writer: EntryWriter, value: Value): void;
  read(reader: EntryReader, key: Key): Value;
}

/** Journals one map. An item is the type, the key, and 0 for a deletion or 1 with the value. */
class MapItems<Key, Value> {
  constructor(
    readonly type: number,
    private readonly mapOf: (table: JobTable) => JournaledMap<Key, Value>,
    private readonly keys: Codec<Key>,
    private readonly values: Codec<Value, Key>,
  ) {}

  keysOf(table: JobTable): Key[] {
    return Array.from(this.mapOf(table).entries.keys());
  }

  takeChanged(table: JobTable): Key[] {
    return this.mapOf(table).takeChanged();
  }

  write(writer: EntryWriter, table: JobTable, key: Key): void {
    const value = this.mapOf(table).get(key);
    writer.number(this.type);
    this.keys.write(writer, key);
    writer.number(value === undefined ? 0 : 1);
    if (value !== undefined) this.values.write(writer, value);
  }

  read(reader: EntryReader, table: JobTable): void {
    const key = this.keys.read(reader, undefined);
    this.mapOf(table).load(key, reader.number() === 0 ? undefined : this.values.read(reader, key));
  }
}

const TEXT: Codec<string> = { write: (writer, text) => writer.text(text), read: (reader) => reader.text() };
const NUMBER: Codec<number> = { write: (writer, value) => writer.number(value), read: (reader) => reader.number() };
const SETTINGS: Codec<object> = {
  write: (writer, value) => writer.text(JSON.stringify(value)),
  read(reader) {
    const text = reader.text();
    try {
      return { ...(JSON.parse(text) as object) };
    } catch (cause) {
      throw new InvalidJournal('the journal has settings of tenants that are not JSON', { cause });
    }
  },
};

/** Not JSON, because a limit may be `Infinity`. */
const RETENTION: Codec<{ readonly keepMs: number; readonly keepCount: number }> = {
  write(writer, { keepMs, keepCount }) {
    writer.number(keepMs);
    writer.number(keepCount);
  },
  read: (reader) => ({ keepMs: reader.number(), keepCount: reader.number() }),
};

/** Takes the place of a checkpoint's length. */
const OFFLOADED = -1;
const CHECKPOINT: Codec<Checkpoint> = {
  write(writer, checkpoint) {
    if (typeof checkpoint === 'string') writer.text(checkpoint);
    else if (!isOffloaded(checkpoint)) writer.bytes(checkpoint);
    else for (const number of [OFFLOADED, checkpoint.handle, checkpoint.bytes, checkpoint.hash]) writer.number(number);
  },
  read(reader) {
    const length = reader.number();
    if (length === OFFLOADED) return { handle: reader.number(), bytes: reader.number(), hash: reader.number() };
    const start = reader.skip(length);
    return checkpointOf(reader.entry.subarray(start, start + length));
  },
};

const SET_STATES = ['open', 'sealed', 'ended'] as const;
const SET: Codec<JobSet, string> = {
  write(writer, set) {
    writer.number(SET_STATES.indexOf(set.state));
    writer.number(set.isCancelled ? 1 : 0);
    writer.number(set.idleSinceMs);
    for (let state = COMPLETED; state <= CANCELLED; state++) writer.number(set.counts[state]!);
  },
  read(reader, name) {
    const set = new JobSet(name);
    const state = SET_STATES[reader.number()];
    if (state === undefined) throw new InvalidJournal('the journal has a set in an unknown state');
    set.state = state;
    set.isCancelled = reader.number() === 1;
    set.idleSinceMs = reader.number();
    for (let code = COMPLETED; code <= CANCELLED; code++) set.counts[code] = reader.number();
    return set;
  },
};

const MAPS: readonly Pick<MapItems<unknown, unknown>, 'type' | 'write' | 'read' | 'keysOf' | 'takeChanged'>[] = [
  new MapItems(ITEM.failedRetention, (table) => table.failedRetention, TEXT, RETENTION),
  new MapItems<string, TenantDefaults>(ITEM.tenantDefaults, (table) => table.tenants.defaults, TEXT, SETTINGS),
  new MapItems<string, TenantSettings>(ITEM.tenant, (table) => table.tenants.settings, TEXT, SETTINGS),
  new MapItems(ITEM.set, (table) => table.sets.byName, TEXT, SET),
  new MapItems(ITEM.checkpoint, (table) => table.checkpoints, NUMBER, CHECKPOINT),
];

export function writeSideChanges(writer: EntryWriter, table: JobTable, beforeItem: () => void): void {
  for (const items of MAPS) {
    for (const key of items.takeChanged(table)) {
      beforeItem();
      items.write(writer, table, key);
    }
  }
  for (const [offset, ranges] of table.outputs.takeChanged()) {
    if (ranges.size === 0) {
      beforeItem();
      writer.number(ITEM.outputRemoved);
      writer.number(offset);
    }
    for (const [range, from] of ranges) {
      beforeItem();
      writeOutput(writer, offset, range, from);
    }
  }
  const codes = table.discards.takeChanged();
  if (codes.length > 0) beforeItem();
  writeDiscards(writer, codes);
}

/** Writes every item, and yields whenever the entry is full. Items that are added meanwhile are journaled as changes. */
export function* writeSideItems(writer: EntryWriter, table: JobTable, isFull: () => boolean): Generator<void> {
  writeDiscards(writer, table.discards.codes);
  for (const items of MAPS) {
    for (const key of items.keysOf(table)) {
      if (isFull()) yield;
      items.write(writer, table, key);
    }
  }
  for (const offset of Array.from(table.outputs.offsets())) {
    for (const range of table.outputs.of(offset).slice()) {
      if (isFull()) yield;
      if (table.outputs.of(offset).length === 0) break;
      writeOutput(writer, offset, range, range.position);
    }
  }
}

export function readSideItem(reader: EntryReader, table: JobTable, type: number): void {
  if (type === ITEM.output) return readOutput(reader, table);
  if (type === ITEM.outputRange) return readOutputRange(reader, table);
  if (type === ITEM.outputRemoved) return table.outputs.unload(reader.number());
  if (type === ITEM.discards) {
    const codes: number[] = [];
    for (let count = reader.number(); count > 0; count--) codes.push((codes.at(-1) ?? 0) + reader.number());
    return table.discards.load(codes);
  }
  const items = MAPS.find((each) => each.type === type);
  if (items === undefined) throw new InvalidJournal(`the journal has an item of the unknown type ${type}`);
  items.read(reader, table);
}

/** As differences, most of which take one byte. */
function writeDiscards(writer: EntryWriter, codes: readonly number[]): void {
  if (codes.length === 0) return;
  writer.number(ITEM.discards);
  writer.number(codes.length);
  for (let at = 0; at < codes.length; at++) writer.number(codes[at]! - (at === 0 ? 0 : codes[at - 1]!));
}

/** Writes an offloaded range as one item, and the output of any other one by one, from a position on. */
function writeOutput(writer: EntryWriter, offset: number, range: OutputRange, from: number): void {
  const { position, attempt, token, indexInLease, count, handle } = range;
  if (handle !== undefined) {
    for (const number of [ITEM.outputRange, offset, position, attempt, token, indexInLease, range.bytes, count, handle])
      writer.number(number);
    return;
  }
  for (const [at, { value, bytes }] of range.items(from).entries()) {
    const index = indexInLease + (from - position) + at;
    for (const number of [ITEM.output, offset, from + at, attempt, token, index, bytes]) writer.number(number);
    writer.number(typeof value === 'number' ? value + 1 : 0);
    if (typeof value !== 'number') writer.bytes(value);
  }
}

function readOutputRange(reader: EntryReader, { outputs }: JobTable): void {
  const [offset, position] = [reader.number(), reader.number()];
  const range = new OutputRange(position, {
    attempt: reader.number(),
    token: reader.number(),
    indexInLease: reader.number(),
  });
  range.bytes = reader.number();
  range.count = reader.number();
  range.offloadTo(reader.number());
  outputs.loadRange(offset, range);
}

function readOutput(reader: EntryReader, { outputs }: JobTable): void {
  const [offset, position, attempt] = [reader.number(), reader.number(), reader.number()];
  const [token, indexInLease, bytes, handle] = [reader.number(), reader.number(), reader.number(), reader.number() - 1];
  const value = handle < 0 ? reader.bytes() : handle;
  outputs.load(offset, position, { value, bytes, attempt, token, indexInLease });
}
