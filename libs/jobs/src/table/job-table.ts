import { JOB_STATES } from '../job-states.js';
import { DEFAULT_JOB_RETENTION } from '../limits.js';
import { ChangeTracker } from './change-tracker.js';
import { IdIndex } from './id-index.js';
import { KeyQueues } from './key-queues.js';
import { Kinds } from './kinds.js';
import { LeaseTable } from './lease-table.js';
import { ReadyJobs } from './ready-jobs.js';
import { DELAYED, type Details, type Lease, NONE, POSTPONED, RETRYING, Rows, WAITING } from './rows.js';
import { isFinished, reportedState } from './rows.js';
import { SlotHeap } from './slot-heap.js';

export interface JobTableOptions {
  /** A random number that keeps senders from choosing ids that collide in the index. Default: 0. */
  readonly seed?: number;
  /** Whether the host stores a journal. It must then call `takeChanges`. Default: false. */
  readonly isJournaled?: boolean;
}

/** The state of a queue besides its jobs. Every journal entry has all of it. */
export class Counters {
  nextOffset = 0;
  /** The last `order` or turn. */
  sequence = 0;
  lastToken = 0;
  keepFinishedMs: number = DEFAULT_JOB_RETENTION.keepFinishedMs;
  keepFinishedCount: number = DEFAULT_JOB_RETENTION.keepFinishedCount;
  higherPicks = 0;
  lastLowerPriority = 0;
  /** 1 once the records no longer tell the whole state. */
  touched = 0;
  /** The `lastToken` at the latest purge. */
  purgedToken = 0;
}

/** Estimates: a job's columns with its share of the indexes, and the objects of its details and of a kind. */
const ROW_BYTES = 100;
const DETAILS_BYTES = 300;
const KIND_BYTES = 1_000;
const ERROR_BYTES = 150;

/**
 * The jobs of a queue and their indexes. Each state has one home:
 *
 * - `delayed`, `retrying` and postponed jobs are in `due`.
 * - A `waiting` job without a lease is in `ready` if it has no key, or is the first of a key that has no lease.
 * - Finished jobs with an id are in `finished`. Those without one stay only for a lease that has not ended.
 * - A job with a key is in `keys` from when it becomes available until it has finished and has no lease.
 */
export class JobTable {
  readonly rows = new Rows();
  readonly counters = new Counters();
  readonly kinds = new Kinds();
  readonly keys = new KeyQueues(this.rows);
  readonly ready = new ReadyJobs(this.rows, this.counters);
  readonly due = new SlotHeap(this.rows);
  readonly finished = new SlotHeap(this.rows);
  readonly leases = new LeaseTable();
  readonly ids: IdIndex;
  readonly changes: ChangeTracker;
  /** By state code. A finished job counts while it is in `finished`. */
  readonly counts = JOB_STATES.map(() => 0);
  #chargedBytes = 0;

  constructor({ seed = 0, isJournaled = false }: JobTableOptions) {
    this.ids = new IdIndex(this.rows, seed);
    this.changes = new ChangeTracker(this.rows, isJournaled);
  }

  get sizeBytes(): number {
    const { rows, ids, kinds } = this;
    const objectBytes = rows.details.size * DETAILS_BYTES + kinds.size * KIND_BYTES;
    return rows.size * ROW_BYTES + ids.liveBytes + objectBytes + this.#chargedBytes;
  }

  /** Counts a job in its state, and puts it in the heap of that state unless that is `ready`. */
  enter(slot: number, state: number): void {
    this.rows.state[slot] = state;
    this.changes.changed(slot);
    if (isFinished(state) && this.rows.idAt[slot] === 0) return;
    this.counts[reportedState(state)]! += 1;
    if (isFinished(state)) this.finished.add(slot);
    else if (state === DELAYED || state === RETRYING || state === POSTPONED) this.due.add(slot);
  }

  /** Undoes `enter` and `offer`. */
  leave(slot: number): void {
    const state = this.rows.state[slot]!;
    const isInHeap = this.rows.heapIndex[slot] !== NONE;
    if (isInHeap || !isFinished(state)) this.counts[reportedState(state)]! -= 1;
    if (!isInHeap) return;
    if (state === WAITING) this.ready.remove(slot);
    else (isFinished(state) ? this.finished : this.due).remove(slot);
  }

  /** Makes the job ready if it can start. For a job with a key, that applies to the first job of the key instead. */
  offer(slot: number): void {
    const key = this.rows.key[slot]!;
    if (key === 0) this.#makeReady(slot);
    else this.offerKey(key);
  }

  offerKey(key: number): void {
    const first = this.keys.isClosed(key) ? NONE : this.keys.first(key);
    if (first !== NONE) this.#makeReady(first);
  }

  /** Builds the lists of the keys from their jobs, and overwrites `slots`. The leases must have been added. */
  restoreKeys(slots: Int32Array): void {
    const { rows, keys } = this;
    const { order, rank } = rows;
    let [isSorted, turns] = [true, 0];
    for (let at = 0; at < slots.length; at++) {
      if (at > 0 && order[slots[at - 1]!]! > order[slots[at]!]!) isSorted = false;
      if (rank[slots[at]!] !== 0) turns += 1;
    }
    if (!isSorted) slots.sort((a, b) => order[a]! - order[b]!);
    keys.reserve(turns); // Usually the first job of each key has a turn, and no other.
    // Two loops, so that the processor can overlap the cache misses of the first.
    let firsts = 0;
    for (let at = 0; at < slots.length; at++) if (keys.append(slots[at]!)) slots[firsts++] = slots[at]!;
    for (let at = 0; at < firsts; at++) if (!keys.isClosed(rows.key[slots[at]!]!)) this.#makeReady(slots[at]!);
  }

  addLease(lease: Lease): void {
    const key = this.rows.key[lease.slot]!;
    this.rows.detailsOf(lease.slot).lease = lease;
    this.leases.add(lease);
    if (key !== 0) this.keys.countLease(key, 1);
  }

  deleteLease(lease: Lease): void {
    const key = this.rows.key[lease.slot]!;
    this.rows.detailsOf(lease.slot).lease = undefined;
    this.leases.delete(lease);
    if (key !== 0) this.keys.countLease(key, -1);
    this.changes.changed(lease.slot);
  }

  /** Must follow each change of a job's progress, errors or result. */
  charge(details: Details): void {
    const { progress, error, failedAttempts, result } = details;
    let bytes = 2 * (progress?.length ?? 0) + (typeof result === 'object' ? result.length : 0);
    if (error !== undefined) bytes += ERROR_BYTES + 2 * error.text.length;
    if (failedAttempts !== undefined)
      for (const each of failedAttempts) bytes += ERROR_BYTES + 2 * each.error.text.length;
    this.#chargedBytes += bytes - details.chargedBytes;
    details.chargedBytes = bytes;
  }

  dropDetails(slot: number): void {
    this.#chargedBytes -= this.rows.details.get(slot)?.chargedBytes ?? 0;
    this.rows.details.delete(slot);
  }

  /** Frees a job that is in no index. */
  remove(slot: number): void {
    this.dropDetails(slot);
    this.kinds.release(this.rows.kind[slot]!);
    this.changes.removed(slot);
    this.rows.free(slot);
  }

  #makeReady(slot: number): void {
    const { state, heapIndex, rank } = this.rows;
    if (state[slot] !== WAITING || heapIndex[slot] !== NONE) return;
    if (rank[slot] === 0) {
      rank[slot] = ++this.counters.sequence;
      this.changes.changed(slot);
    }
    this.ready.add(slot);
  }
}
