import { invariant, utf8 } from '@trunkline/kernel';
import { type MachineLease, claimJobs, kindNumbers } from './claim.js';
import { changeEntries, snapshotEntry } from './journal/journal-writer.js';
import { TableLoader } from './journal/table-loader.js';
import { JOB_LIMITS } from './limits.js';
import { type MachineJob, type MachinePage, describeJob, isVisible, listJobs, statsOf } from './queries.js';
import { JobTable, type JobTableOptions } from './table/job-table.js';
import { CANCELLED, DELAYED, FAILED, type Lease, NONE, POSTPONED, RETRYING, RUNNING, WAITING } from './table/rows.js';
import { isFinished } from './table/rows.js';
import { type JobListener, type MachineSettlement, Transitions } from './transitions.js';
import type {
  JobChange,
  JobClaim,
  JobQuery,
  JobRenewal,
  JobRetention,
  JobStats,
  LeasedState,
  NewJob,
  Now,
} from './types.js';

export interface JobMachineOptions extends JobTableOptions {
  readonly listener?: JobListener;
}

/** One call makes at most this many jobs available, and forgets at most this many. */
const STEPS_MAX = 10_000;
/** A table that has had this many slots is rebuilt once it uses less than an eighth of them. */
const SHRINK_SLOTS_MIN = 32_768;
const SHRINK_FACTOR = 8;

/**
 * The jobs of one queue, from their records to their end. It is synchronous, and never reads a clock or a payload.
 *
 * The host adds the records of the queue's log, calls {@link advance} before each request and at
 * {@link nextDeadlineInMs}, and stores {@link takeChanges} before it responds.
 */
export class JobMachine {
  #transitions: Transitions;

  /** `table` is for `JobReplay`. */
  constructor(
    private readonly options: JobMachineOptions = {},
    table: JobTable = new JobTable(options),
  ) {
    this.#transitions = new Transitions(table, options.listener ?? {});
  }

  /** The first offset that has not been added or skipped. */
  get nextOffset(): number {
    return this.#table.counters.nextOffset;
  }

  /** The unfinished jobs, and the finished ones that are kept. */
  get size(): number {
    return this.#table.rows.size;
  }

  get unfinishedCount(): number {
    const { rows, finished } = this.#table;
    return rows.size - finished.size;
  }

  /** An estimate of the memory that the jobs need. */
  get sizeBytes(): number {
    return this.#table.sizeBytes;
  }

  /** True until a job has been leased, changed, replaced, skipped or imported. Until then, the records tell the whole state. */
  get isUntouched(): boolean {
    return this.#table.counters.touched === 0;
  }

  get hasChanges(): boolean {
    return this.#table.changes.hasChanges;
  }

  /** Returns false if the job is skipped, because an unfinished one has its id, or because it was imported before. */
  add(job: NewJob, now: Now): boolean {
    const { ids, counters, changes } = this.#table;
    invariant(job.offset >= counters.nextOffset, 'records are added in the order of their offsets');
    this.skipTo(job.offset + 1);
    const existing = job.id === undefined ? NONE : ids.find(job.id);
    if (existing !== NONE || job.history !== undefined) {
      counters.touched = 1;
      changes.countersChanged();
    }
    if (existing !== NONE) {
      if (!this.#supersedes(job, existing)) return false;
      this.#transitions.discard(existing, now.wallMs);
    }
    this.#transitions.insert(job, now.wallMs);
    if (job.history?.state !== undefined) this.#applyRetention(now);
    // An overdue job passes through the due heap too, so that it cannot overtake one that was due earlier.
    else if (job.dueAtMs !== undefined) this.#makeDueJobsAvailable(now);
    return true;
  }

  /** Passes offsets that hold no job. That alone is not worth a journal entry. */
  skipTo(offset: number): void {
    const { counters } = this.#table;
    counters.nextOffset = Math.max(counters.nextOffset, offset);
  }

  /** Applies the passing of time: leases expire, jobs become due, and finished ones are forgotten. */
  advance(now: Now): void {
    for (const lease of this.#table.leases.expired(now.monotonicMs)) this.#expire(lease, now);
    this.#makeDueJobsAvailable(now);
    this.#applyRetention(now);
    this.#shrink();
  }

  /** When `advance` is next needed. `Infinity` if time changes nothing. */
  nextDeadlineInMs(now: Now): number {
    const { rows, due, leases } = this.#table;
    const wallMs = Math.min(due.size === 0 ? Infinity : rows.rank[due.first]!, this.#forgetAtMs());
    return Math.max(0, Math.min(wallMs - now.wallMs, leases.checkAtMs - now.monotonicMs));
  }

  /** Whether a claim of these kinds would get a job. */
  hasAvailable(kinds?: readonly string[]): boolean {
    return kindNumbers(this.#table, kinds).some((kind) => this.#table.ready.has(kind));
  }

  /** Whether another job of its key follows the job of this lease. */
  hasSuccessor(token: number): boolean {
    const { leases, keys } = this.#table;
    const slot = leases.get(token)?.slot;
    return slot !== undefined && keys.next(slot) !== NONE && keys.next(slot) !== slot;
  }

  claim(claim: JobClaim, now: Now): MachineLease[] {
    return claimJobs(this.#transitions, claim, now);
  }

  /** Returns false if the lease has ended or was revoked. The machine then keeps nothing of the settlement. */
  settle(settlement: MachineSettlement, now: Now): boolean {
    const lease = this.#table.leases.get(settlement.token);
    if (lease === undefined) return false;
    const isRevoked = this.#isRevoked(lease);
    this.#transitions.settle(lease, settlement, now.wallMs);
    this.#applyRetention(now);
    return !isRevoked;
  }

  /** Sets the state of a leased job, which keeps its lease. Returns false if the lease has ended or is revoked. */
  mark(token: number, state: LeasedState, now: Now): boolean {
    const lease = this.#table.leases.get(token);
    const isMarked = lease !== undefined && this.#transitions.mark(lease, state, now.wallMs);
    this.#applyRetention(now);
    return isMarked;
  }

  renew(tokens: readonly number[], now: Now): JobRenewal {
    const lost: number[] = [];
    const revoked: number[] = [];
    for (const token of tokens) {
      const lease = this.#table.leases.get(token);
      if (lease === undefined) lost.push(token);
      else {
        lease.expiresAtMs = now.monotonicMs + lease.leaseMs;
        if (this.#isRevoked(lease)) revoked.push(token);
      }
    }
    return { lost, revoked };
  }

  /** Releases the jobs of a claim whose response never reached its worker. */
  undoClaim(worker: string, number: number, now: Now): void {
    for (const { token } of this.#table.leases.select((lease) => lease.worker === worker && lease.claim === number)) {
      this.settle({ kind: 'release', token, hasStarted: false }, now);
    }
  }

  /** Ends leases before their time. For a job with a key, that is safe only if the worker's process has ended. */
  expireLeases(matches: (worker: string, isKeyed: boolean) => boolean, now: Now): void {
    const { leases, rows } = this.#table;
    for (const lease of leases.select(({ worker, slot }) => matches(worker, rows.key[slot] !== 0))) {
      this.#expire(lease, now);
    }
  }

  /** Has no effect unless the lease is that of a running, tracked job, and the JSON is within its limit. */
  progress(token: number, json: string): void {
    const table = this.#table;
    const lease = table.leases.get(token);
    if (lease === undefined || !this.#isRunning(lease) || table.rows.idAt[lease.slot] === 0) return;
    if (json.length > JOB_LIMITS.progressLengthMax) return;
    const details = table.rows.detailsOf(lease.slot);
    details.progress = json;
    table.charge(details);
    table.changes.changed(lease.slot);
  }

  /** Gives an id to a running job. Returns whether the job now has it. */
  adopt(token: number, id: string): boolean {
    const { leases, rows, ids, changes } = this.#table;
    const lease = leases.get(token);
    const bytes = utf8(id);
    if (lease === undefined || !this.#isRunning(lease) || id === '' || bytes.length > JOB_LIMITS.idBytesMax)
      return false;
    const existing = ids.find(bytes);
    if (rows.idAt[lease.slot] !== 0) return existing === lease.slot;
    if (existing !== NONE && !isFinished(rows.state[existing]!)) return false;
    if (existing !== NONE) this.#transitions.forget(existing);
    ids.set(lease.slot, bytes);
    changes.changed(lease.slot);
    return true;
  }

  lookup(id: string): MachineJob | undefined {
    const slot = this.#table.ids.find(utf8(id));
    return slot === NONE ? undefined : describeJob(this.#table, slot);
  }

  /** Scans all jobs. */
  at(offset: number): MachineJob | undefined {
    const table = this.#table;
    const [slot] = table.rows.select((each) => table.rows.offset[each] === offset && isVisible(table, each), 1);
    return slot === undefined ? undefined : describeJob(table, slot);
  }

  /** Scans all jobs. */
  list(query: JobQuery): MachinePage {
    return listJobs(this.#table, { ...query, limit: Math.min(query.limit, JOB_LIMITS.pageSizeMax) });
  }

  stats(now: Now): JobStats {
    return statsOf(this.#table, now.wallMs);
  }

  /** Returns false if the job is not in a state that the change applies to. */
  change(id: string, change: JobChange, now: Now): boolean {
    const { ids, rows, counters } = this.#table;
    const slot = ids.find(utf8(id));
    if (slot === NONE) return false;
    const state = rows.state[slot]!;
    if (change === 'cancel' && !isFinished(state)) this.#cancel(slot, now);
    else if (change === 'retry' && state === FAILED) this.#transitions.restart(slot, now.wallMs);
    else if (change === 'runNow' && state === DELAYED) {
      rows.dueAtMs[slot] = 0;
      rows.enqueuedAtMs[slot] = now.wallMs;
      this.#transitions.makeAvailable(slot);
    } else return false;
    counters.touched = 1;
    return true;
  }

  /**
   * Cancels waiting and retrying jobs, and returns their number. With `countMax` a host can purge in slices, and with
   * `endOffset` spare the jobs that arrive meanwhile.
   */
  purge(includesDelayed: boolean, now: Now, countMax = Infinity, endOffset = Infinity): number {
    const { rows, counters, changes } = this.#table;
    if (counters.purgedToken < counters.lastToken) changes.countersChanged();
    counters.purgedToken = counters.lastToken;
    const states = [WAITING, POSTPONED, RETRYING, ...(includesDelayed ? [DELAYED] : [])];
    const slots = rows.select((slot) => rows.offset[slot]! < endOffset && states.includes(rows.state[slot]!), countMax);
    for (const slot of slots.sort((a, b) => rows.offset[a]! - rows.offset[b]!)) this.#cancel(slot, now);
    if (slots.length > 0) counters.touched = 1;
    return slots.length;
  }

  /** Takes effect with the next `advance`. */
  setRetention({ keepFinishedMs, keepFinishedCount }: JobRetention): void {
    const { counters, changes } = this.#table;
    if (counters.keepFinishedMs === keepFinishedMs && counters.keepFinishedCount === keepFinishedCount) return;
    Object.assign(counters, { keepFinishedMs, keepFinishedCount });
    changes.countersChanged();
  }

  /** The handles of the payloads and results that are still needed, in ascending order. Scans all jobs. */
  handlesBefore(limit: number): number[] {
    const { rows } = this.#table;
    const payloads = rows.select((slot) => rows.payloadOf(slot) !== NONE && rows.payloadOf(slot) < limit);
    const handles = payloads.map((slot) => rows.payloadOf(slot));
    for (const { result } of rows.details.values())
      if (typeof result === 'number' && result < limit) handles.push(result);
    return handles.sort((a, b) => a - b);
  }

  /** Replaces handles. Those that are no longer needed are ignored. Scans all jobs. */
  relocate(moves: ReadonlyMap<number, number>): void {
    const { rows, changes } = this.#table;
    let [min, max] = [Infinity, -Infinity];
    for (const handle of moves.keys()) [min, max] = [Math.min(min, handle), Math.max(max, handle)];
    for (const slot of rows.select((each) => rows.payloadOf(each) >= min && rows.payloadOf(each) <= max)) {
      if (!moves.has(rows.payloadOf(slot))) continue;
      rows.setPayload(slot, moves.get(rows.payloadOf(slot))!);
      changes.changed(slot);
    }
    for (const slot of rows.details.keys()) {
      const details = rows.detailsOf(slot);
      if (typeof details.result !== 'number' || !moves.has(details.result)) continue;
      details.result = moves.get(details.result);
      changes.changed(slot);
    }
  }

  /** The journal entries for the changes since the last call. Append them together, with no other entry between them. */
  takeChanges(): Uint8Array[] {
    return changeEntries(this.#table);
  }

  /**
   * Journals every job again, so that the entries before the first of these are no longer needed once the last is
   * stored. Other operations may run between the steps, but each entry must be appended before they do. An entry also
   * has all pending changes, so call `takeChanges` before each step to keep it small.
   */
  *snapshot(): Generator<Uint8Array, void, undefined> {
    let table = this.#table;
    let slot = 0;
    do {
      const { entry, nextSlot } = snapshotEntry(table, slot);
      yield entry;
      slot = table === this.#table ? nextSlot : 0; // Shrinking renumbers the slots.
      table = this.#table;
    } while (slot < table.rows.end);
  }

  get #table(): JobTable {
    return this.#transitions.table;
  }

  #supersedes({ history, replaces }: NewJob, slot: number): boolean {
    const { state, enqueuedAtMs } = this.#table.rows;
    if (history === undefined) return replaces === true || isFinished(state[slot]!);
    return isFinished(state[slot]!) && enqueuedAtMs[slot]! < history.enqueuedAtMs;
  }

  #isRunning({ slot }: Lease): boolean {
    return this.#table.rows.state[slot] === RUNNING;
  }

  #isRevoked({ slot }: Lease): boolean {
    return isFinished(this.#table.rows.state[slot]!);
  }

  #expire(lease: Lease, now: Now): void {
    this.#transitions.settle(lease, { kind: 'expire', token: lease.token }, now.wallMs);
  }

  #cancel(slot: number, now: Now): void {
    this.#transitions.finish(slot, CANCELLED, now.wallMs);
    this.#applyRetention(now);
  }

  #makeDueJobsAvailable({ wallMs }: Now): void {
    const { due, rows } = this.#table;
    for (let step = 0; step < STEPS_MAX && due.size > 0 && rows.rank[due.first]! <= wallMs; step++) {
      this.#transitions.makeAvailable(due.first);
    }
  }

  #applyRetention({ wallMs }: Now): void {
    for (let step = 0; step < STEPS_MAX && this.#forgetAtMs() <= wallMs; step++) {
      this.#transitions.forget(this.#table.finished.first);
    }
  }

  /** When the oldest finished job must be forgotten. */
  #forgetAtMs(): number {
    const { finished, rows, counters } = this.#table;
    if (finished.size === 0) return Infinity;
    if (finished.size > counters.keepFinishedCount) return -Infinity;
    return rows.detailsOf(finished.first).finishedAtMs + counters.keepFinishedMs;
  }

  /** Returns the memory of a backlog that has been worked off. It waits for a moment without leases or changes. */
  #shrink(): void {
    const { rows, leases } = this.#table;
    if (rows.end < SHRINK_SLOTS_MIN || SHRINK_FACTOR * rows.size > rows.end || leases.size > 0 || this.hasChanges)
      return;
    const loader = new TableLoader(this.options);
    for (const entry of this.snapshot()) loader.apply(entry);
    this.#transitions = new Transitions(loader.finish(0), this.options.listener ?? {});
  }
}
