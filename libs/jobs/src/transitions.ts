import { truncated } from './job-history.js';
import { JOB_STATES } from './job-states.js';
import { JOB_LIMITS } from './limits.js';
import { type MachineJob, describeJob } from './queries.js';
import { hashKey } from './table/hashes.js';
import type { JobTable } from './table/job-table.js';
import { CANCELLED, COMPLETED, DELAYED, type Details, FAILED, type Lease, NONE } from './table/rows.js';
import { POSTPONED, RETRYING, RUNNING, WAITING, isFinished } from './table/rows.js';
import type { JobHistory, JobSettlement, LeasedState, NewJob } from './types.js';

/** A listener is called in the middle of an operation, so it must not call the machine. */
export interface JobListener {
  /** A tracked job has finished. Retention may remove it, and free its result, immediately afterwards. */
  finished?(job: MachineJob): void;
  /** The job of this lease was cancelled or replaced. */
  revoked?(worker: string, token: number): void;
  /** No job needs this payload or result any more. */
  freed?(handle: number): void;
}

/** A result is its bytes, which the machine keeps and journals, or a handle of the host's. */
export type MachineSettlement = JobSettlement<Uint8Array | number>;

type RetrySettlement = Extract<MachineSettlement, { readonly kind: 'retry' }>;

/** The changes of one job's state. Each leaves the table consistent. */
export class Transitions {
  constructor(
    readonly table: JobTable,
    private readonly listener: JobListener,
  ) {}

  /** Its id must be free. */
  insert(job: NewJob, nowMs: number): void {
    const { rows, ids, kinds, counters } = this.table;
    const { priority = JOB_LIMITS.priorityLevels, dueAtMs = 0, history } = job;
    const slot = rows.allocate();
    rows.offset[slot] = job.offset;
    rows.setPayload(slot, job.offset);
    rows.bytes[slot] = job.bytes;
    rows.enqueuedAtMs[slot] = history?.enqueuedAtMs ?? job.timestampMs;
    rows.priority[slot] = priority;
    rows.setOptional(slot, dueAtMs, job.key === null ? 0 : hashKey(job.key, priority), kinds.acquire(job.kind ?? ''));
    if (job.id !== undefined) ids.set(slot, job.id);
    if (history !== undefined) this.#importHistory(slot, history);
    if (history?.state !== undefined) return this.#importOutcome(slot, history, job.result, nowMs);
    if (dueAtMs === 0) return this.#enqueue(slot);
    rows.order[slot] = ++counters.sequence;
    rows.rank[slot] = dueAtMs;
    this.table.enter(slot, DELAYED);
  }

  /** Ends the wait of a delayed, retrying or postponed job. */
  makeAvailable(slot: number): void {
    const { table } = this;
    table.leave(slot);
    if (table.rows.state[slot] === DELAYED) return this.#enqueue(slot);
    if (table.rows.state[slot] === RETRYING) {
      const details = table.rows.detailsOf(slot);
      details.availableAtMs = table.rows.rank[slot]!;
      details.error = undefined;
      table.charge(details);
    }
    table.rows.rank[slot] = 0;
    table.enter(slot, WAITING);
    table.offer(slot);
  }

  /** Enqueues a failed job again. */
  restart(slot: number, nowMs: number): void {
    const { table } = this;
    table.leave(slot);
    table.dropDetails(slot);
    table.rows.detailsOf(slot).isRestarted = true;
    table.rows.enqueuedAtMs[slot] = nowMs;
    table.rows.dueAtMs[slot] = 0;
    this.#enqueue(slot);
  }

  /** Takes a waiting job that is not ready out of its key's order. */
  detach(slot: number): void {
    const { rows, keys } = this.table;
    const key = rows.key[slot]!;
    keys.remove(slot);
    rows.key[slot] = 0;
    this.table.offerKey(key);
  }

  start(lease: Lease, nowMs: number): Details {
    this.table.addLease(lease);
    return this.#countStart(lease.slot, nowMs);
  }

  /** Sets the state of a leased job. Returns false if the job is finished afterwards. */
  mark(lease: Lease, state: LeasedState, nowMs: number): boolean {
    const { table } = this;
    const { slot } = lease;
    if (state === 'running' && table.rows.state[slot] === WAITING) this.#countStart(slot, nowMs);
    if (state === 'waiting' && table.rows.state[slot] === RUNNING && this.#undoStart(lease, nowMs)) {
      table.leave(slot);
      table.enter(slot, WAITING);
    }
    return !isFinished(table.rows.state[slot]!);
  }

  settle(lease: Lease, settlement: MachineSettlement, nowMs: number): void {
    const { table } = this;
    const { slot } = lease;
    const details = table.rows.detailsOf(slot);
    table.deleteLease(lease);
    if (isFinished(table.rows.state[slot]!)) return this.#endRevoked(slot);
    if (table.rows.state[slot] === WAITING) this.#countStart(slot, nowMs);
    switch (settlement.kind) {
      case 'complete':
        details.result = settlement.result;
        return this.finish(slot, COMPLETED, nowMs);
      case 'fail':
        details.error = truncated(settlement.error);
        return this.finish(slot, FAILED, nowMs);
      case 'retry':
        return this.#retry(slot, settlement, nowMs);
      case 'release':
        if (!settlement.hasStarted && !this.#undoStart(lease, nowMs)) return;
        if (details.starts === 0 && !details.isRestarted) this.#resetUnstarted(slot, details);
        return settlement.delayMs ? this.#suspend(slot, POSTPONED, nowMs + settlement.delayMs) : this.#giveBack(slot);
      case 'expire':
        details.crashes += 1;
        return this.#giveBack(slot);
    }
  }

  /** Finishes an unfinished job. A lease that it has is revoked, and keeps its key closed. */
  finish(slot: number, state: number, nowMs: number): void {
    const { table } = this;
    const { rows } = table;
    const lease = rows.details.get(slot)?.lease;
    const isTracked = rows.idAt[slot] !== 0;
    table.leave(slot);
    rows.rank[slot] = ++table.counters.sequence;
    table.enter(slot, state);
    if (lease === undefined) this.#leaveKey(slot);
    else this.listener.revoked?.(lease.worker, lease.token);
    if (!isTracked) return this.forget(slot);
    const details = rows.detailsOf(slot);
    details.finishedAtMs = nowMs;
    if (state !== FAILED) {
      details.error = undefined;
      this.#freePayload(slot);
    }
    table.charge(details);
    this.listener.finished?.(describeJob(table, slot));
  }

  /** Frees the id of a job in any state, without reporting an outcome. */
  discard(slot: number, nowMs: number): void {
    if (isFinished(this.table.rows.state[slot]!)) return this.forget(slot);
    this.table.ids.delete(slot);
    this.finish(slot, CANCELLED, nowMs);
  }

  /** Removes a finished job. Its row stays for as long as a revoked lease needs it. */
  forget(slot: number): void {
    const { table } = this;
    const details = table.rows.details.get(slot);
    table.leave(slot);
    table.ids.delete(slot);
    this.#freePayload(slot);
    if (typeof details?.result === 'number') this.listener.freed?.(details.result);
    if (details?.lease === undefined) table.remove(slot);
    else table.changes.changed(slot);
  }

  #importHistory(slot: number, history: JobHistory): void {
    const { state, starts = 0, startedAtMs = 0, progress, failedAttempts } = history;
    const error = state === undefined || state === 'failed' ? history.error : undefined;
    if (starts + startedAtMs === 0 && (progress ?? error ?? failedAttempts) === undefined) return;
    const details = this.table.rows.detailsOf(slot);
    this.table.charge(Object.assign(details, { starts, startedAtMs, progress, error, failedAttempts }));
  }

  /** The listener is not told, because nobody can be waiting for an id that had no unfinished job. */
  #importOutcome(slot: number, { state, finishedAtMs = 0 }: JobHistory, result: NewJob['result'], nowMs: number): void {
    const { table } = this;
    const { rows } = table;
    const details = rows.detailsOf(slot);
    details.finishedAtMs = Math.min(finishedAtMs, nowMs);
    if (state === 'completed') details.result = result;
    table.charge(details);
    rows.order[slot] = rows.rank[slot] = ++table.counters.sequence;
    table.enter(slot, JOB_STATES.indexOf(state!));
    if (details.result === rows.payloadOf(slot)) rows.setPayload(slot, NONE);
    else if (state !== 'failed') this.#freePayload(slot);
  }

  #countStart(slot: number, nowMs: number): Details {
    const { table } = this;
    table.leave(slot);
    table.enter(slot, RUNNING);
    const details = table.rows.detailsOf(slot);
    details.starts += 1;
    details.startedAtMs = nowMs;
    details.progress = details.error = undefined;
    table.charge(details);
    return details;
  }

  /** The job has not started after all. If a purge has passed it as running, it is cancelled, and this returns false. */
  #undoStart({ slot, token }: Lease, nowMs: number): boolean {
    const { rows, counters } = this.table;
    const details = rows.detailsOf(slot);
    if (--details.starts === 0) details.startedAtMs = 0;
    if (token > counters.purgedToken || rows.idAt[slot] === 0) return true;
    this.finish(slot, CANCELLED, nowMs);
    return false;
  }

  /** A job that has never started needs details only for the failed attempts that it was imported with. */
  #resetUnstarted(slot: number, details: Details): void {
    if (details.failedAttempts === undefined) return this.table.dropDetails(slot);
    details.progress = undefined;
    this.table.charge(details);
  }

  #enqueue(slot: number): void {
    const { rows, keys, counters } = this.table;
    rows.order[slot] = ++counters.sequence;
    rows.rank[slot] = 0;
    if (rows.key[slot] !== 0) keys.append(slot);
    this.table.enter(slot, WAITING);
    this.table.offer(slot);
  }

  #retry(slot: number, { delayMs, attempt, failures, error }: RetrySettlement, nowMs: number): void {
    const { table } = this;
    const details = table.rows.detailsOf(slot);
    details.retries = attempt - 1;
    details.failureCount = failures?.count ?? 0;
    details.firstFailedMs = failures?.firstMs ?? 0;
    details.crashes = 0;
    if (error !== undefined && table.rows.idAt[slot] !== 0) {
      details.error = truncated(error);
      const failed = { attempt: details.starts, startedAtMs: details.startedAtMs, failedAtMs: nowMs };
      const attempts = [...(details.failedAttempts ?? []), { ...failed, error: details.error }];
      details.failedAttempts = attempts.slice(-JOB_LIMITS.failedAttemptsMax);
      table.charge(details);
    }
    this.#suspend(slot, RETRYING, nowMs + delayMs);
  }

  #suspend(slot: number, state: number, untilMs: number): void {
    const { table } = this;
    table.leave(slot);
    table.rows.rank[slot] = untilMs;
    table.enter(slot, state);
    table.offer(slot); // An earlier job of its key may have been released, and have waited for this lease.
  }

  #giveBack(slot: number): void {
    this.table.leave(slot);
    this.table.enter(slot, WAITING);
    this.table.offer(slot);
  }

  #endRevoked(slot: number): void {
    this.#leaveKey(slot);
    if (this.table.rows.idAt[slot] === 0) this.table.remove(slot);
  }

  #leaveKey(slot: number): void {
    const key = this.table.rows.key[slot]!;
    if (key === 0) return;
    this.table.keys.remove(slot);
    this.table.offerKey(key);
  }

  #freePayload(slot: number): void {
    const payload = this.table.rows.payloadOf(slot);
    if (payload !== NONE) this.listener.freed?.(payload);
    this.table.rows.setPayload(slot, NONE);
  }
}
