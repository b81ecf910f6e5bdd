import { JobSet } from '../table/job-sets.js';
import type { JobTable } from '../table/job-table.js';
import type { JournaledMap } from '../table/journaled-map.js';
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
  new MapItems(ITEM.checkpoint, (table) => table.checkpoints, NUMBER, TEXT),
];

export function writeSideChanges(writer: EntryWriter, table: JobTable, beforeItem: () => void): void {
  for (const items of MAPS) {
    for (const key of items.takeChanged(table)) {
      beforeItem();
      items.write(writer, table, key);
    }
  }
  for (const [offset, positions] of table.outputs.takeChanged()) {
    if (positions.length === 0) {
      beforeItem();
      writer.number(ITEM.outputRemoved);
      writer.number(offset);
    }
    for (const position of positions) {
      beforeItem();
      writeOutput(writer, table, offset, position);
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
  for (const offset of table.outputs.offsets()) {
    const { length } = table.outputs.of(offset);
    for (let position = 0; position < length; position++) {
      if (isFull()) yield;
      if (table.outputs.of(offset).length === 0) break;
      writeOutput(writer, table, offset, position);
    }
  }
}

export function readSideItem(reader: EntryReader, table: JobTable, type: number): void {
  if (type === ITEM.output) return readOutput(reader, table);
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

function writeOutput(writer: EntryWriter, { outputs }: JobTable, offset: number, position: number): void {
  const { attempt, token, indexInLease, bytes, value } = outputs.of(offset)[position]!;
  for (const number of [ITEM.output, offset, position, attempt, token, indexInLease, bytes]) writer.number(number);
  writer.number(typeof value === 'number' ? value + 1 : 0);
  if (typeof value !== 'number') writer.bytes(value);
}

function readOutput(reader: EntryReader, { outputs }: JobTable): void {
  const [offset, position, attempt] = [reader.number(), reader.number(), reader.number()];
  const [token, indexInLease, bytes, handle] = [reader.number(), reader.number(), reader.number(), reader.number() - 1];
  const value = handle < 0 ? new Uint8Array(reader.bytes()) : handle;
  outputs.load(offset, position, { value, bytes, attempt, token, indexInLease });
}
