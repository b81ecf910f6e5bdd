import { JobTable, type JobTableOptions } from '../table/job-table.js';
import { DELAYED, FREE, NONE, isFinished } from '../table/rows.js';
import { SlotIndex } from '../table/slot-index.js';
import { EntryReader, InvalidJournal } from './entry-bytes.js';
import { COUNTER_NAMES, FLAG, ITEM, VERSION, readImage } from './format.js';

/** Rebuilds a table from journal entries: first the rows, and at the end their indexes. */
export class TableLoader {
  readonly #table: JobTable;
  readonly #byOffset: SlotIndex;
  /** The entries of a flush whose last one has not been read. */
  #pending: EntryReader[] = [];
  readonly #hasOffset = (slot: number, offset: number): boolean => this.#table.rows.offset[slot] === offset;

  constructor(options: JobTableOptions) {
    this.#table = new JobTable(options);
    this.#byOffset = new SlotIndex((slot) => this.#table.rows.offset[slot]!);
  }

  apply(entry: Uint8Array): void {
    const reader = new EntryReader(entry);
    const version = reader.number();
    if (version !== VERSION) throw new InvalidJournal(`the journal has an entry of the unknown version ${version}`);
    const flags = reader.number();
    // A flush that lost its end in a crash or a leader change was never acknowledged.
    if ((flags & FLAG.isFirst) !== 0) this.#pending = [];
    else if (this.#pending.length === 0) throw new InvalidJournal('the journal lacks the first entry of a flush');
    this.#pending.push(reader);
    if ((flags & FLAG.isLast) === 0) return;
    for (const each of this.#pending.splice(0)) this.#read(each);
  }

  /** Every lease gets its whole time again, because renewals are not journaled. */
  finish(monotonicMs: number): JobTable {
    this.#byOffset.discard();
    this.#table.changes.whileRestoring(() => this.#buildIndexes(monotonicMs));
    return this.#table;
  }

  #buildIndexes(monotonicMs: number): void {
    const table = this.#table;
    const { rows, keys } = table;
    const keyed: number[] = [];
    for (let slot = 0; slot < rows.end; slot++) {
      const state = rows.state[slot]!;
      if (state === FREE) continue;
      const lease = rows.details.get(slot)?.lease;
      table.enter(slot, state);
      if (lease !== undefined) table.addLease({ ...lease, expiresAtMs: monotonicMs + lease.leaseMs });
      if (rows.key[slot] === 0) {
        if (lease === undefined) table.offer(slot);
      } else if (lease !== undefined || (state !== DELAYED && !isFinished(state))) keyed.push(slot);
    }
    keyed.sort((a, b) => rows.order[a]! - rows.order[b]!);
    for (const slot of keyed) keys.append(slot);
    for (const slot of keyed) table.offer(slot);
  }

  #read(reader: EntryReader): void {
    const table = this.#table;
    for (const name of COUNTER_NAMES) table.counters[name] = reader.number();
    for (let item = reader.number(); item !== ITEM.end; item = reader.number()) {
      if (item > ITEM.removed) throw new InvalidJournal(`the journal has an item of the unknown type ${item}`);
      const offset = reader.number();
      this.#remove(offset);
      if (item === ITEM.removed) continue;
      const slot = table.rows.allocate();
      table.rows.offset[slot] = offset;
      this.#byOffset.add(slot);
      readImage(reader, table, slot);
    }
  }

  #remove(offset: number): void {
    const slot = this.#byOffset.find(offset, offset, this.#hasOffset);
    if (slot === NONE) return;
    this.#byOffset.remove(slot);
    this.#table.ids.delete(slot);
    this.#table.remove(slot);
  }
}
