import { JOB_STATES } from '../job-states.js';
import { DEFAULT_JOB_RETENTION } from '../limits.js';
import type { JobRetention } from '../types.js';
import { BlockBounds } from './block-bounds.js';
import { ChangeTracker } from './change-tracker.js';
import { type Checkpoint, sizeOfCheckpoint } from './checkpoints.js';
import { Discards } from './discards.js';
import { ExpiredLeases } from './expired-leases.js';
import { Expiries } from './expiries.js';
import { IdIndex } from './id-index.js';
import { JobSets } from './job-sets.js';
import { JournaledMap } from './journaled-map.js';
import { KeyQueues } from './key-queues.js';
import { LeaseTable } from './lease-table.js';
import { Names } from './names.js';
import { Outputs } from './outputs.js';
import { ReadyJobs } from './ready-jobs.js';
import { Replacements } from './replacements.js';
import { DELAYED, type Details, FAILED, type Lease, NONE, POSTPONED, RETRYING, Rows, WAITING } from './rows.js';
import { RUNNING, isFinished, reportedState } from './rows.js';
import { SlotHeap } from './slot-heap.js';
import { type Steps, forEachIndex, sortInSteps } from './steps.js';
import { Tenants } from './tenants.js';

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

/** Estimates: a job's columns with its share of the indexes, and the objects of a kind and of an expired lease. */
const ROW_BYTES = 100;
const KIND_BYTES = 1_000;
const EXPIRED_LEASE_BYTES = 200;

/**
 * The presence of this key in `failedRetention` stores `keepsPayloads`. A broker from before format version 11 keeps an
 * unknown key, whereas it could not load a journal with a new type of item.
 */
const PAYLOADS_KEY = 'payloads';

/**
 * The jobs of a queue and their indexes. Each state has one home:
 *
 * - `delayed`, `retrying` and postponed jobs are in `due`.
 * - A `waiting` job without a lease is in `ready` if it has no key, or is its priority's first in a key without a lease.
 *   One in `replacements` is not.
 * - A parked job is in `successors`, or is the `seal` of its set.
 * - Finished jobs with an id are in `finished` or `failed`. The others stay only for a lease that has not ended.
 * - A job with a key is in `keys` from when it becomes available until it has finished and has no lease.
 */
export class JobTable {
  readonly rows = new Rows();
  readonly counters = new Counters();
  readonly kinds = new Names();
  readonly keys = new KeyQueues(this.rows);
  readonly ready: ReadyJobs;
  readonly due = new SlotHeap(this.rows);
  readonly finished = new SlotHeap(this.rows);
  readonly failed = new SlotHeap(this.rows);
  /** By the offset of the job that they follow. */
  readonly successors = new Map<number, number>();
  readonly replacements = new Replacements();
  readonly leases = new LeaseTable();
  readonly expired = new ExpiredLeases();
  readonly expiries = new Expiries();
  readonly ids: IdIndex;
  readonly offsetBounds = BlockBounds.byOffset(this.rows);
  readonly idBounds: BlockBounds;
  readonly changes: ChangeTracker;
  readonly tenants: Tenants;
  readonly sets: JobSets;
  readonly discards: Discards;
  readonly outputs: Outputs;
  /** By the offsets of their jobs. They are no part of an image, which is journaled at each change of its job. */
  readonly checkpoints: JournaledMap<number, Checkpoint>;
  /** The limits of failed jobs have the key `''`. See also `PAYLOADS_KEY`. */
  readonly failedRetention: JournaledMap<string, NonNullable<JobRetention['failed']>>;
  /** The unfinished internal jobs. */
  internalCount = 0;
  /** By state code, without internal jobs. A finished job counts while it is in a heap. */
  readonly counts = JOB_STATES.map(() => 0);
  /** Packed details may have text that can be offloaded. */
  hasPackedText = false;

  constructor({ seed = 0, isJournaled = false }: JobTableOptions) {
    this.ids = new IdIndex(this.rows, seed, (slot) => this.idBounds.invalidate(slot));
    this.idBounds = BlockBounds.byId(this.rows, this.ids);
    this.changes = new ChangeTracker(this.rows, isJournaled);
    this.tenants = new Tenants(this.rows, this.changes);
    this.ready = new ReadyJobs(this.rows, this.counters, this.tenants);
    this.sets = new JobSets(this.changes);
    this.discards = new Discards(this.changes);
    this.outputs = new Outputs(this.changes);
    this.checkpoints = new JournaledMap(this.changes, sizeOfCheckpoint);
    this.failedRetention = new JournaledMap(this.changes);
  }

  get keepsPayloads(): boolean {
    return this.failedRetention.get(PAYLOADS_KEY) !== undefined;
  }

  set keepsPayloads(keeps: boolean) {
    if (keeps !== this.keepsPayloads)
      this.failedRetention.set(PAYLOADS_KEY, keeps ? { keepMs: 0, keepCount: 0 } : undefined);
  }

  get sizeBytes(): number {
    const { rows, ids, kinds, tenants, sets, discards } = this;
    const objectBytes = kinds.size * KIND_BYTES + this.expired.size * EXPIRED_LEASE_BYTES;
    const sideBytes = tenants.sizeBytes + sets.sizeBytes + discards.sizeBytes + this.expiries.sizeBytes;
    return rows.size * ROW_BYTES + ids.liveBytes + objectBytes + sideBytes + this.grownBytes;
  }

  /** What the jobs have grown by since their admission. */
  get grownBytes(): number {
    return this.rows.details.sizeBytes + this.outputs.sizeBytes + this.checkpoints.sizeBytes;
  }

  /** Counts a job as unfinished in its tenant and set, or no longer. `enter` and `leave` of such states lie in between. */
  countUnfinished(slot: number, change: 1 | -1): void {
    const { rows, tenants, sets } = this;
    if (change === -1) this.expiries.set(slot, undefined);
    if (rows.isInternal(slot)) this.internalCount += change;
    if (rows.tenant[slot] !== 0) tenants.countJob(tenants.at(rows.tenant[slot]!), change);
    if (rows.set[slot] === 0) return;
    const set = sets.open(sets.names.nameOf(rows.set[slot]!));
    if (rows.isInternal(slot)) set.seal = change === 1 ? slot : NONE;
    else set.unfinished += change;
  }

  /** Counts a job in its state, and puts it in the heap of that state unless that is `ready`. */
  enter(slot: number, state: number): void {
    this.rows.state[slot] = state;
    this.#invalidateBounds(slot);
    this.changes.changed(slot);
    if (isFinished(state) && this.rows.idAt[slot] === 0) return;
    this.#count(slot, state, 1);
    if (isFinished(state)) (state === FAILED ? this.failed : this.finished).add(slot);
    else if (state === DELAYED || state === RETRYING || state === POSTPONED) this.due.add(slot);
  }

  /** Undoes `enter` and `offer`. */
  leave(slot: number): void {
    const state = this.rows.state[slot]!;
    const isInHeap = this.rows.heapIndex[slot] !== NONE;
    if (isInHeap || !isFinished(state)) this.#count(slot, state, -1);
    if (!isInHeap) return;
    if (state === WAITING) this.ready.remove(slot);
    else if (state === FAILED) this.failed.remove(slot);
    else (isFinished(state) ? this.finished : this.due).remove(slot);
  }

  /** Makes the job ready if it can start. For a job with a key, that applies to the key's first job of each priority. */
  offer(slot: number): void {
    const { rows, keys } = this;
    if (rows.key[slot] === 0) return this.#makeReady(slot);
    if (rows.baseKey[slot] === 0 && keys.isClosed(slot)) return;
    this.#offerFirst(keys.first(rows.key[slot]!));
    for (const rival of keys.rivalsOf(slot)) this.#offerFirst(rival);
  }

  isReady(slot: number): boolean {
    return this.rows.state[slot] === WAITING && this.rows.heapIndex[slot] !== NONE;
  }

  /** Undoes `offer` for the key that this job is in. The first jobs keep their turns. */
  withdrawKey(slot: number): void {
    const { rows, keys } = this;
    if (rows.key[slot] === 0) return;
    for (const first of [keys.first(rows.key[slot]!), ...keys.rivalsOf(slot)]) {
      if (this.isReady(first)) this.ready.remove(first);
    }
  }

  /** Builds the lists of the keys from their jobs, and overwrites `slots`. The leases must have been added. */
  *restoreKeys(slots: Int32Array): Steps {
    const { rows, keys } = this;
    const { order, rank } = rows;
    let turns = 0;
    yield* forEachIndex(slots.length, (at) => {
      if (rank[slots[at]!] !== 0) turns += 1;
    });
    yield* sortInSteps(slots, (a, b) => order[a]! - order[b]!);
    keys.reserve(turns); // Usually the first job of each key has a turn, and no other.
    // Two loops, so that the processor can overlap the cache misses of the first.
    let firsts = 0;
    yield* forEachIndex(slots.length, (at) => {
      if (keys.append(slots[at]!)) slots[firsts++] = slots[at]!;
    });
    yield* forEachIndex(firsts, (at) => this.#offerFirst(slots[at]!));
  }

  addLease(lease: Lease): void {
    const key = this.rows.key[lease.slot]!;
    this.rows.detailsOf(lease.slot).lease = lease;
    this.leases.add(lease);
    if (!this.rows.isInternal(lease.slot)) this.tenants.countLease(this.rows.tenant[lease.slot]!, 1);
    if (key !== 0) this.keys.countLease(lease, 1);
  }

  deleteLease(lease: Lease): void {
    const key = this.rows.key[lease.slot]!;
    this.rows.detailsOf(lease.slot).lease = undefined;
    this.leases.delete(lease);
    if (!this.rows.isInternal(lease.slot)) this.tenants.countLease(this.rows.tenant[lease.slot]!, -1);
    if (key !== 0) this.keys.countLease(lease, -1);
    this.changes.changed(lease.slot);
  }

  /** Must follow each change of a job's progress, errors or result. */
  charge(details: Details): void {
    this.rows.details.charge(details);
  }

  dropDetails(slot: number): void {
    this.expired.clear(this.rows.details.ifUnpacked(slot));
    this.rows.details.delete(slot);
  }

  /** Frees a job that is in no index. */
  remove(slot: number): void {
    this.dropDetails(slot);
    this.releaseNames(slot);
    this.expiries.set(slot, undefined);
    this.replacements.set(slot, undefined);
    this.changes.removed(slot);
    this.rows.free(slot);
    this.#invalidateBounds(slot);
  }

  releaseNames(slot: number): void {
    this.kinds.release(this.rows.kind[slot]!);
    this.tenants.release(this.rows.tenant[slot]!);
    this.sets.names.release(this.rows.set[slot]!);
  }

  #invalidateBounds(slot: number): void {
    this.offsetBounds.invalidate(slot);
    this.idBounds.invalidate(slot);
  }

  #count(slot: number, state: number, change: 1 | -1): void {
    const { rows } = this;
    if (rows.isInternal(slot)) return;
    const code = reportedState(state);
    this.counts[code]! += change;
    if (isFinished(state)) return;
    if (state !== RUNNING) this.expiries.countWaiting(slot, change);
    if (rows.tenant[slot] !== 0) this.tenants.at(rows.tenant[slot]!).counts[code]! += change;
    if (rows.set[slot] !== 0) this.sets.at(rows.set[slot]!)!.counts[code]! += change;
  }

  #offerFirst(first: number): void {
    if (first !== NONE && !this.keys.isClosed(first)) this.#makeReady(first);
  }

  #makeReady(slot: number): void {
    const { state, heapIndex, rank } = this.rows;
    if (state[slot] !== WAITING || heapIndex[slot] !== NONE || this.replacements.tokenOf(slot) !== undefined) return;
    if (rank[slot] === 0) {
      rank[slot] = ++this.counters.sequence;
      this.changes.changed(slot);
    }
    this.ready.add(slot);
  }
}
