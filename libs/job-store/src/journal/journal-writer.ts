import type { JobTable } from '../table/job-table.js';
import { FREE } from '../table/rows.js';
import { EntryWriter } from './entry-bytes.js';
import { COUNTER_NAMES, FLAG, ITEM, VERSION, writeImage } from './format.js';
import { writeSideChanges, writeSideItems } from './side-items.js';

/** An entry takes no further job once it has this size. */
const ENTRY_BYTES = 256 * 1_024;
const FLAGS_AT = 1;
/**
 * The writer for journal entries. All queues share this one, because allocating a writer costs more than encoding the
 * change of one job.
 */
const changeWriter = new EntryWriter();

/** The changes since the last call, as the entries of one atomic flush. */
export function changeEntries(table: JobTable): Uint8Array[] {
  if (!table.changes.hasChanges) return [];
  changeWriter.clear(); // An earlier call may have thrown.
  const writer = startEntry(changeWriter, table);
  const entries: Uint8Array[] = [];
  writeChanges(writer, table, () => {
    if (writer.length < ENTRY_BYTES) return;
    entries.push(endEntry(writer, entries.length === 0 ? FLAG.isFirst : 0));
    startEntry(writer, table);
  });
  entries.push(endEntry(writer, FLAG.isLast | (entries.length === 0 ? FLAG.isFirst : 0)));
  return entries;
}

/**
 * The entries of a snapshot. Each includes the pending changes, because an image must not be newer than the rest of the
 * journal.
 */
export function* snapshotEntries(table: JobTable): Generator<Uint8Array, void, undefined> {
  const writer = new EntryWriter();
  let endBytes = 0;
  const steps = writeAll(writer, table, () => writer.length >= endBytes);
  for (let isDone = false; !isDone;) {
    writeChanges(startEntry(writer, table), table, () => {});
    endBytes = writer.length + ENTRY_BYTES;
    isDone = steps.next().done === true;
    yield endEntry(writer, FLAG.isFirst | FLAG.isLast);
  }
}

/** Yields whenever the entry is full. */
function* writeAll(writer: EntryWriter, table: JobTable, isFull: () => boolean): Generator<void> {
  const { rows, changes } = table;
  for (let slot = 0; slot < rows.end; slot++) {
    if (isFull()) yield;
    if (rows.state[slot] === FREE) continue;
    writeJob(writer, table, slot);
    changes.journaled(slot);
  }
  yield* writeSideItems(writer, table, isFull);
}

function writeChanges(writer: EntryWriter, table: JobTable, beforeItem: () => void): void {
  const { slots, removedOffsets } = table.changes.take();
  for (const offset of removedOffsets) {
    beforeItem();
    writer.number(ITEM.removed);
    writer.number(offset);
  }
  for (const slot of slots) {
    beforeItem();
    writeJob(writer, table, slot);
  }
  writeSideChanges(writer, table, beforeItem);
}

function writeJob(writer: EntryWriter, table: JobTable, slot: number): void {
  writer.number(ITEM.job);
  writer.number(table.rows.offset[slot]!);
  writeImage(writer, table, slot);
  if (table.rows.baseKey[slot] !== 0) writer.trailer.push(table.rows.offset[slot]!, table.rows.baseKey[slot]!);
}

function startEntry(writer: EntryWriter, { counters }: JobTable): EntryWriter {
  writer.number(VERSION);
  writer.number(0);
  for (const name of COUNTER_NAMES) writer.number(counters[name]);
  return writer;
}

function endEntry(writer: EntryWriter, flags: number): Uint8Array {
  writer.number(ITEM.end);
  const entry = writer.take();
  entry[FLAGS_AT] = flags;
  return entry;
}
