import { JobTable, type JobTableOptions } from '../table/job-table.js';
import { release } from '../table/release.js';
import { DELAYED, FREE, NONE, PARKED, WAITING, isFinished, reportedState } from '../table/rows.js';
import { type Steps, forEachIndex } from '../table/steps.js';
import type { Now } from '../types.js';
import { EntryReader, InvalidJournal } from './entry-bytes.js';
import { COUNTER_NAMES, FLAG, ITEM, OFFLOADED_VERSION, VERSION, packDetails, readImage } from './format.js';
import { OffsetIndex } from './offset-index.js';
import { readSideItem } from './side-items.js';

/** Further details are packed as they are read, so that a journal of any size fits the heap. */
const DETAILS_HEAP_BYTES_MAX = 1024 * 1024;

/** Rebuilds a table from journal entries: first the rows, and at the end their indexes. */
export class TableLoader {
  readonly #table: JobTable;
  readonly #byOffset: OffsetIndex;
  /** The entries of a flush whose last one has not been read. */
  #pending: EntryReader[] = [];

  constructor(options: JobTableOptions) {
    this.#table = new JobTable(options);
    this.#byOffset = new OffsetIndex(this.#table.rows);
  }

  get sizeBytes(): number {
    return this.#table.sizeBytes;
  }

  apply(entry: Uint8Array): void {
    const reader = new EntryReader(entry);
    const version = reader.number();
    if (version !== VERSION && version !== OFFLOADED_VERSION)
      throw new InvalidJournal(`the journal has an entry of the unknown version ${version}`);
    const flags = reader.number();
    // A flush that lost its end in a crash or a leader change was never acknowledged.
    if ((flags & FLAG.isFirst) !== 0) this.#pending = [];
    else if (this.#pending.length === 0) throw new InvalidJournal('the journal lacks the first entry of a flush');
    this.#pending.push(reader);
    if ((flags & FLAG.isLast) === 0) return;
    for (const each of this.#pending.splice(0)) this.#read(each);
  }

  /** Every lease gets its whole time again, because renewals are not journaled. */
  *finish({ wallMs, monotonicMs }: Now): Steps<JobTable> {
    this.#byOffset.discard();
    yield* this.#table.changes.whileRestoring(this.#buildIndexes(monotonicMs));
    this.#table.sets.restore();
    this.#table.tenants.restore(wallMs);
    return this.#table;
  }

  *#buildIndexes(monotonicMs: number): Steps {
    const table = this.#table;
    const { rows } = table;
    const keyed = new Int32Array(rows.size);
    let keyedCount = 0;
    yield* table.ids.buildIndex();
    table.leases.nowMs = monotonicMs;
    yield* forEachIndex(rows.end, (slot) => {
      const state = rows.state[slot]!;
      if (state === FREE) return;
      const details = rows.details.ifUnpacked(slot);
      const lease = details?.lease;
      if (details !== undefined) table.expired.restore(details, slot);
      if (!isFinished(state)) table.countUnfinished(slot, 1);
      if (state === PARKED && !rows.isInternal(slot)) table.successors.set(rows.rank[slot]!, slot);
      table.enter(slot, state);
      if (lease !== undefined)
        table.addLease({ ...lease, expiresAtMs: monotonicMs + Math.max(lease.leaseMs, details!.minLeaseMs) });
      if (lease !== undefined && state === WAITING) table.tenants.countWaiter(rows.tenant[slot]!, 1);
      if (rows.key[slot] === 0) {
        if (lease === undefined) table.offer(slot);
      } else if (lease !== undefined || (reportedState(state) !== DELAYED && !isFinished(state)))
        keyed[keyedCount++] = slot;
    });
    yield* table.restoreKeys(keyed.subarray(0, keyedCount));
    for (const slot of table.replacements.keepOnly((token) => table.leases.get(token) !== undefined)) table.offer(slot);
    release(keyed);
  }

  #read(reader: EntryReader): void {
    const table = this.#table;
    for (const name of COUNTER_NAMES) table.counters[name] = reader.number();
    for (let item = reader.number(); item !== ITEM.end; item = reader.number()) {
      if (item > ITEM.removed) {
        readSideItem(reader, table, item);
        continue;
      }
      const offset = reader.number();
      const known = this.#byOffset.find(offset);
      if (item === ITEM.job) this.#readJob(reader, known === NONE ? this.#allocate(offset) : this.#clear(known));
      else if (known !== NONE) this.#remove(known);
    }
    while (!reader.isAtEnd) {
      const slot = this.#byOffset.find(reader.number());
      if (slot === NONE) throw new InvalidJournal('the journal has the key of a job that it lacks');
      table.rows.baseKey[slot] = reader.number();
    }
  }

  #readJob(reader: EntryReader, slot: number): void {
    const table = this.#table;
    readImage(reader, table, slot);
    if (table.rows.details.heapBytes <= DETAILS_HEAP_BYTES_MAX) return;
    packDetails(table, slot);
    table.hasPackedText = true;
  }

  #allocate(offset: number): number {
    const { rows } = this.#table;
    const slot = rows.allocate();
    rows.offset[slot] = offset;
    this.#byOffset.add(slot);
    return slot;
  }

  /** Prepares a slot for a newer image of its job. */
  #clear(slot: number): number {
    const table = this.#table;
    table.ids.unload(slot);
    table.dropDetails(slot);
    table.releaseNames(slot);
    return slot;
  }

  #remove(slot: number): void {
    this.#byOffset.remove(slot);
    this.#table.ids.unload(slot);
    this.#table.remove(slot);
  }
}
