import { invariant, utf8 } from '@trunkline/kernel';
import {
  admit,
  arrivesCancelled,
  asInternal,
  isFailedAt,
  isInternalId,
  joinSet,
  runToAwait,
  uncountFailure,
  yieldsId,
} from './admission.js';
import { cancelMembers, eraseJobs, purgeJobs } from './cancellation.js';
import { type MachineLease, claimJobs } from './claim.js';
import { ClockSteps } from './clock-steps.js';
import { handlesBefore, relocate } from './handles.js';
import { changeEntries, snapshotEntries } from './journal/journal-writer.js';
import { TableLoader } from './journal/table-loader.js';
import { admitLateSettlement, extend, leaseToContinue, revivable } from './late-leases.js';
import { type Emission, adoptId, emitOutput, planOutput, saveCheckpoint, saveProgress } from './lease-writes.js';
import { STEPS_MAX } from './limits.js';
import { MachineView } from './machine-view.js';
import type { StoreValue } from './offload/notes.js';
import { Sweep } from './offload/sweep.js';
import { type Eviction, applyRetention, cleanJobs, evictJobs, forgetAtMs, setRetention } from './retention.js';
import { JobTable, type JobTableOptions } from './table/job-table.js';
import type { NewOutput } from './table/output-range.js';
import { CANCELLED, DELAYED, FAILED, type Lease, NONE, RETRYING, isFinished } from './table/rows.js';
import { type Steps, runSteps } from './table/steps.js';
import { endSlowdownBackoffs } from './slowdowns.js';
import { checkSetName, checkTenantChange, checkTenantDefaults } from './tenant-settings.js';
import type { TenantChange, TenantDefaults } from './tenant-types.js';
import { type JobListener, type MachineSettlement, Transitions } from './transitions.js';
import type { JobChange, JobClaim, JobCleaning, JobPurge, JobRenewal, JobRetention } from './types.js';
import type { FinishedJobChange, LeasedState, NewJob, Now } from './types.js';
import type { JobSighting, JobUpdates } from './watch-types.js';
import { Observers } from './watch/observers.js';
import type { MachineReport } from './watch/reports.js';

export interface JobMachineOptions extends JobTableOptions {
  readonly listener?: JobListener;
  /** Distinguishes the cursors of its updates from those of the queue's other machines, such as an earlier leader's. */
  readonly epoch?: string;
}

/** A table that has had this many slots is rebuilt once it uses less than an eighth of them. */
const SHRINK_SLOTS_MIN = 32_768;
const SHRINK_FACTOR = 8;
/** A rebuild is synchronous, so it waits until the table is this small. */
const SHRINK_BYTES_MAX = 16 * 1024 * 1024;

/**
 * The jobs of one queue, from their records to their end. It is synchronous, and never reads a clock or a payload.
 *
 * The host adds the records of the queue's log, calls {@link advance} before each request and at
 * {@link nextDeadlineInMs}, and stores {@link takeChanges} before it responds.
 *
 * Every call with a token, except {@link progress}, first revives its lease if that has expired and no other claim has
 * taken its place.
 */
export class JobMachine extends MachineView {
  #transitions: Transitions;
  readonly #clockSteps = new ClockSteps();

  /** `table` is for `JobReplay`. */
  constructor(
    private readonly options: JobMachineOptions = {},
    table: JobTable = new JobTable(options),
  ) {
    super(table);
    this.#transitions = new Transitions(table, options.listener ?? {}, new Observers(options.epoch ?? ''));
  }

  /** Returns false if the record is discarded. {@link admission} has the reason, and also covers a cancelled set. */
  add(record: NewJob, now: Now): boolean {
    const { ids, rows, counters, discards, successors } = this.table;
    invariant(record.offset >= counters.nextOffset, 'records are added in the order of their offsets');
    this.skipTo(record.offset + 1);
    const job = isInternalId(record.id) ? asInternal(record) : record;
    const holder = job.id === undefined ? NONE : ids.find(job.id);
    const existing = holder === NONE || yieldsId(this.table, holder, job, now.wallMs) ? NONE : holder;
    const admission = admit(this.table, job, existing, now.wallMs);
    if (holder !== NONE || admission !== 'added' || job !== record || (job.history ?? job.set) !== undefined) {
      counters.touched = 1;
    }
    if (admission === 'taken' || admission === 'full') {
      if (admission === 'taken') joinSet(this.table, existing, job, now.wallMs);
      discards.add(job.offset, admission);
      return false;
    }
    if (holder !== existing) {
      ids.delete(holder);
      this.table.changes.changed(holder);
    }
    if (arrivesCancelled(this.table, job)) discards.add(job.offset, 'taken');
    if (job.isAwaited === true) this.#transitions.observers.expectResult(job.offset);
    const replaced = admission === 'follows' ? (successors.get(rows.offset[existing]!) ?? NONE) : existing;
    const replacedToken = runToAwait(this.table, replaced);
    if (job.isRedriven === true) uncountFailure(this.table, existing, job);
    if (job.corrects !== undefined) this.#transitions.handOver(existing, job.offset);
    if (replaced !== NONE) this.#transitions.discard(replaced, now.wallMs, job.set);
    this.#transitions.insert(job, now.wallMs, admission === 'follows' ? existing : NONE, replacedToken);
    if ((job.history?.state ?? job.set) !== undefined) this.#applyRetention(now);
    // An overdue job passes through the due heap too, so that it cannot overtake one that was due earlier.
    if (job.dueAtMs !== undefined && job.history?.state === undefined) this.#makeDueJobsAvailable(now);
    return true;
  }

  /** Passes offsets that hold no job. That alone is not worth a journal entry. */
  skipTo(offset: number): void {
    const { counters } = this.table;
    counters.nextOffset = Math.max(counters.nextOffset, offset);
  }

  /** Applies the passing of time: leases expire, jobs become due, tenants resume, and old jobs and sets are forgotten. */
  advance(now: Now): void {
    this.#clockSteps.observe(this.#transitions, now.wallMs);
    this.advanceAsOf(now);
  }

  /** Like {@link advance}, for a time that may lie in the past although the clock has not stepped back. */
  advanceAsOf(now: Now): void {
    const { tenants, sets } = this.table;
    this.#transitions.observers.advance(now);
    tenants.advance(now.wallMs);
    for (const lease of this.table.leases.expired(now.monotonicMs)) this.#expire(lease, now);
    this.#makeDueJobsAvailable(now);
    this.#applyRetention(now);
    for (let step = 0; step < STEPS_MAX && sets.forgetAtMs <= now.wallMs; step++) sets.forgetOldest();
    this.#shrink(now);
  }

  /** When `advance` is next needed. `Infinity` if time changes nothing. */
  nextDeadlineInMs(now: Now): number {
    const { rows, due, leases, tenants, sets } = this.table;
    const dueAtMs = due.size === 0 ? Infinity : rows.rank[due.first]!;
    const wallMs = Math.min(dueAtMs, forgetAtMs(this.table), tenants.wakeAtMs, sets.forgetAtMs);
    return Math.max(0, Math.min(wallMs - now.wallMs, leases.checkAtMs - now.monotonicMs));
  }

  claim(claim: JobClaim, now: Now): MachineLease[] {
    return claimJobs(this.#transitions, claim, now);
  }

  /** Returns false if the lease has ended or was revoked. The machine then keeps nothing of the settlement. */
  settle(settlement: MachineSettlement, now: Now): boolean {
    const lease = this.table.leases.get(settlement.token) ?? admitLateSettlement(this.#transitions, settlement, now);
    if (lease === undefined) return false;
    const isRevoked = this.#isRevoked(lease);
    this.#transitions.settle(lease, settlement, now.wallMs);
    this.#applyRetention(now);
    return !isRevoked;
  }

  /** What {@link settle} would return for an outcome, so that a caller stores only a result that will be kept. */
  acceptsOutcome(token: number): boolean {
    const lease = this.table.leases.get(token) ?? revivable(this.table, token);
    return lease !== undefined && !this.#isRevoked(lease);
  }

  /** Sets the state of a leased job, which keeps its lease. Returns false if the lease has ended or is revoked. */
  mark(token: number, state: LeasedState, now: Now): boolean {
    const lease = leaseToContinue(this.#transitions, token);
    const isMarked = lease !== undefined && this.#transitions.mark(lease, state, now.wallMs);
    this.#applyRetention(now);
    return isMarked;
  }

  renew(tokens: readonly number[], now: Now): JobRenewal {
    const lost: number[] = [];
    const revoked: number[] = [];
    for (const token of tokens) {
      const lease = leaseToContinue(this.#transitions, token);
      if (lease === undefined) lost.push(token);
      else {
        extend(lease, now.monotonicMs + lease.leaseMs);
        if (this.#isRevoked(lease)) revoked.push(token);
      }
    }
    return { lost, revoked };
  }

  /** Releases the jobs of a claim whose response never reached its worker. */
  undoClaim(worker: string, number: number, now: Now): void {
    for (const { token } of this.table.leases.select((lease) => lease.worker === worker && lease.claim === number)) {
      this.settle({ kind: 'release', token, hasStarted: false }, now);
    }
  }

  /** Ends leases before their time. That is safe only once their worker has aborted their signals, or has exited. */
  expireLeases(matches: (worker: string, isKeyed: boolean) => boolean, now: Now): void {
    const { leases, rows } = this.table;
    for (const lease of leases.select(({ worker, slot }) => matches(worker, rows.key[slot] !== 0))) {
      this.#expire(lease, now);
    }
  }

  /** Has no effect unless the lease is that of a running, tracked job, and the JSON is within its limit. */
  progress(token: number, json: string): void {
    saveProgress(this.#transitions, token, json);
  }

  /** Returns false if the lease has ended or is revoked, or if the JSON exceeds its limit. */
  checkpoint(token: number, json: string): boolean {
    leaseToContinue(this.#transitions, token);
    return saveCheckpoint(this.table, token, json);
  }

  /** `index` is the number of items that this lease has stored before. */
  emit(token: number, index: number, items: readonly NewOutput[]): Emission {
    leaseToContinue(this.#transitions, token);
    return emitOutput(this.#transitions, token, index, items);
  }

  /** What {@link emit} would return, so that a caller stores only the values that will be kept. */
  planOutput(token: number, index: number, items: readonly Pick<NewOutput, 'bytes'>[]): Emission {
    leaseToContinue(this.#transitions, token);
    return planOutput(this.table, token, index, items);
  }

  /** Gives an id to a running job. Returns whether the job now has it. */
  adopt(token: number, id: string): boolean {
    leaseToContinue(this.#transitions, token);
    return adoptId(this.#transitions, token, id);
  }

  /** Undefined if the id is unknown. The job stays readable with `seen` for `JOB_LIMITS.watchHoldMs`. */
  report(id: string, seen?: JobSighting): MachineReport | undefined {
    return this.#transitions.observers.report(this.table, id, seen);
  }

  /**
   * Calls `notify` once, when the job next differs from `seen`, and returns a function that ends the wait. Like a
   * listener, `notify` must not call the machine.
   */
  watch(id: string, seen: JobSighting | undefined, notify: (report: MachineReport) => void): () => void {
    return this.#transitions.observers.watch(id, { seen, notify });
  }

  /** The updates after a cursor. They are recorded for `JOB_LIMITS.changesLingerMs` after each call. */
  updates(after: string | undefined, now: Now): JobUpdates {
    return this.#transitions.observers.updates(after, now);
  }

  /** Like {@link watch}, for the next update. Call {@link updates} first. Recording continues during the wait. */
  watchUpdates(notify: () => void): () => void {
    return this.#transitions.observers.watchUpdates(notify);
  }

  /** Returns false if the job is not in a state that the change applies to, or is not a failed one at `ifFailedAt`. */
  change(id: string, change: JobChange | FinishedJobChange, now: Now, ifFailedAt?: number): boolean {
    const { ids, rows, counters } = this.table;
    const slot = ids.find(utf8(id));
    if (slot === NONE || (ifFailedAt !== undefined && !isFailedAt(this.table, slot, ifFailedAt))) return false;
    const state = rows.state[slot]!;
    if (change === 'cancel' && !isFinished(state)) this.#cancel(slot, now);
    else if (change === 'retry' && state === FAILED) this.#transitions.restart(slot, now.wallMs);
    else if (change === 'remove' && isFinished(state)) this.#transitions.forget(slot);
    else if (change === 'runNow' && state === RETRYING) this.#transitions.makeAvailable(slot, now.wallMs);
    else if (change === 'runNow' && state === DELAYED) {
      rows.dueAtMs[slot] = 0;
      rows.enqueuedAtMs[slot] = now.wallMs;
      this.#transitions.makeAvailable(slot);
    } else return false;
    counters.touched = 1;
    return true;
  }

  /**
   * Cancels jobs that wait to run, and returns their number. With `countMax` a host can purge in slices, and with
   * `endOffset` spare the jobs that arrive meanwhile.
   */
  purge(purge: JobPurge, now: Now, countMax = Infinity, endOffset = Infinity): number {
    return purgeJobs(this.#transitions, purge, now.wallMs, { countMax, endOffset });
  }

  /** Cancels and removes a tenant's unfinished jobs, including running ones, in slices like {@link purge}. */
  eraseJobs(tenant: string, now: Now, countMax = Infinity, endOffset = Infinity): number {
    return eraseJobs(this.#transitions, tenant, now.wallMs, { countMax, endOffset });
  }

  /** Ends `isUntouched`, and returns its former value. */
  touch(): boolean {
    if (!this.isUntouched) return false;
    this.table.counters.touched = 1;
    this.table.changes.countersChanged();
    return true;
  }

  /** Removes finished jobs, and returns their number. With `countMax` a host can do that in slices. */
  clean(cleaning: JobCleaning, now: Now, countMax = Infinity): number {
    return cleanJobs(this.#transitions, cleaning, now.wallMs, countMax);
  }

  /** Cancels the unfinished and later members of a set, and returns the number of the former. Throws `RangeError`. */
  cancelSet(name: string, now: Now, countMax = Infinity): number {
    checkSetName(name);
    return cancelMembers(this.#transitions, name, now.wallMs, countMax);
  }

  /** Returns false if too many tenants have settings. Throws `RangeError`. */
  changeTenant(name: string, change: TenantChange, now: Now): boolean {
    checkTenantChange(name, change);
    const { tenants, counters } = this.table;
    const isChanged = tenants.change(name, change, now.wallMs);
    if (tenants.settings.entries.size > 0) counters.touched = 1;
    if (change.holdMs === null) endSlowdownBackoffs(this.#transitions, name, now.wallMs);
    return isChanged;
  }

  /** Throws `RangeError`. */
  setTenantDefaults(defaults: TenantDefaults, now: Now): void {
    checkTenantDefaults(defaults);
    this.table.tenants.setDefaults(defaults, now.wallMs);
  }

  /** Takes effect with the next `advance`. */
  setRetention(retention: JobRetention): void {
    setRetention(this.table, retention);
  }

  /** Forgets finished jobs before their time, and returns their number. */
  evict(eviction: Eviction, now: Now): number {
    return evictJobs(this.#transitions, eviction, now.wallMs);
  }

  /**
   * Reduces `grownBytes` without losing anything. With `store`, jobs, reports and leases then have handles in place of
   * progress, errors, output and checkpoints. Other operations may run between the steps, as for the methods below.
   */
  offload(store: StoreValue | undefined): Steps {
    return this.#onCurrentTable((table) => new Sweep(table, store).steps());
  }

  /** The handles that are still needed, in ascending order. Scans all jobs. */
  handlesBefore(limit: number): number[] {
    return Array.from(runSteps(this.handlesBeforeInSteps(limit)));
  }

  /** No handle below `limit` may be added between the steps. */
  handlesBeforeInSteps(limit: number): Steps<Float64Array> {
    return this.#onCurrentTable((table) => handlesBefore(table, limit, this.#transitions.observers.holds));
  }

  /** Replaces handles. Those that are no longer needed are ignored. Scans all jobs. */
  relocate(moves: ReadonlyMap<number, number>): void {
    runSteps(this.relocateInSteps(moves));
  }

  relocateInSteps(moves: ReadonlyMap<number, number>): Steps {
    return this.#onCurrentTable((table) => relocate(table, moves, this.#transitions.observers.holds));
  }

  /** The journal entries for the changes since the last call. Append them together, with no other entry between them. */
  takeChanges(): Uint8Array[] {
    return changeEntries(this.table);
  }

  /**
   * Journals every job again, so that the entries before the first of these are no longer needed once the last is
   * stored. Other operations may run between the steps, but each entry must be appended before they do. An entry also
   * has all pending changes, so call `takeChanges` before each step to keep it small.
   */
  snapshot(): Generator<Uint8Array, void, undefined> {
    return this.#onCurrentTable(snapshotEntries);
  }

  /** Shrinking replaces the table and renumbers the slots, so the work then starts again. */
  *#onCurrentTable<Step, Result>(
    start: (table: JobTable) => Generator<Step, Result, undefined>,
  ): Generator<Step, Result, undefined> {
    for (;;) {
      const { table } = this;
      const steps = start(table);
      while (table === this.table) {
        const step = steps.next();
        if (step.done === true) return step.value;
        yield step.value;
      }
    }
  }

  #isRevoked({ slot }: Lease): boolean {
    return isFinished(this.table.rows.state[slot]!);
  }

  #expire(lease: Lease, now: Now): void {
    if (!this.#isRevoked(lease)) this.table.expired.add(this.table.rows.detailsOf(lease.slot), lease);
    this.#transitions.settle(lease, { kind: 'expire', token: lease.token }, now.wallMs);
  }

  #cancel(slot: number, now: Now): void {
    this.#transitions.finish(slot, CANCELLED, now.wallMs);
    this.#applyRetention(now);
  }

  #makeDueJobsAvailable({ wallMs }: Now): void {
    const { due, rows } = this.table;
    for (let step = 0; step < STEPS_MAX && due.size > 0 && rows.rank[due.first]! <= wallMs; step++) {
      this.#transitions.makeAvailable(due.first);
    }
  }

  #applyRetention({ wallMs }: Now): void {
    applyRetention(this.#transitions, wallMs);
  }

  /** Returns the memory of a backlog that has been worked off. It waits for a moment without leases or changes. */
  #shrink(now: Now): void {
    const { rows, leases } = this.table;
    if (rows.end < SHRINK_SLOTS_MIN || SHRINK_FACTOR * rows.size > rows.end || leases.size > 0 || this.hasChanges)
      return;
    if (this.sizeBytes > SHRINK_BYTES_MAX) return;
    const loader = new TableLoader(this.options);
    for (const entry of this.snapshot()) loader.apply(entry);
    this.table = runSteps(loader.finish(now));
    this.#transitions = new Transitions(this.table, this.options.listener ?? {}, this.#transitions.observers);
  }
}
