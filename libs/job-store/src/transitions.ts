import { countStart, recordFailureDetails, recordRetry, resetUnstarted, uncountStart } from './attempts.js';
import { truncated } from './job-history.js';
import { allocateRow, importOutcome } from './new-rows.js';
import { type MachineJob, describeJob } from './queries.js';
import type { JobSet } from './table/job-sets.js';
import type { JobTable } from './table/job-table.js';
import { CANCELLED, COMPLETED, DELAYED, type Details, FAILED, FREE, type Lease, NONE } from './table/rows.js';
import { PARKED, POSTPONED, RETRYING, RUNNING, WAITING, isFinished, reportedState } from './table/rows.js';
import type { JobSettlement, LeasedState, NewJob } from './types.js';
import type { Observers } from './watch/observers.js';

/** A listener is called in the middle of an operation, so it must not call the machine. */
export interface JobListener {
  /** A tracked job has finished. Retention may remove it, and free its result, immediately afterwards. */
  finished?(job: MachineJob): void;
  /** The job of this lease was cancelled or replaced. */
  revoked?(worker: string, token: number): void;
  /** No job needs this payload, result or item of output any more. */
  freed?(handle: number): void;
}

/** A result or a stack trace is its content, which the machine keeps and journals, or a handle of the host's. */
export type MachineSettlement = JobSettlement<Uint8Array | number, string | number>;

/** The changes of one job's state. Each leaves the table consistent. */
export class Transitions {
  constructor(
    readonly table: JobTable,
    private readonly listener: JobListener,
    readonly observers: Observers,
  ) {}

  /** Its id must be free, unless it is the successor of the job in the slot `follows`. */
  insert(job: NewJob, nowMs: number, follows: number, replacedToken: number | undefined): void {
    const { table } = this;
    const { rows, sets } = table;
    const slot = allocateRow(table, job);
    table.replacements.set(slot, replacedToken);
    const set = job.set ? sets.open(job.set) : undefined;
    if (job.id !== undefined && follows === NONE) table.ids.set(slot, job.id);
    if (job.history?.state !== undefined) {
      if (!importOutcome(table, slot, job.history, job.result, nowMs)) this.#freePayload(slot);
      if (set !== undefined) set.counts[rows.state[slot]!]! += 1;
    } else {
      const isSeal = set !== undefined && rows.isInternal(slot);
      if (isSeal) set.state = 'sealed';
      table.countUnfinished(slot, 1);
      if (isSeal || follows !== NONE) this.#park(slot, follows);
      else this.#schedule(slot);
    }
    this.observers.updated(table, slot);
    if (set === undefined) return;
    if (set.isCancelled && job.corrects === undefined && !rows.isInternal(slot) && !isFinished(rows.state[slot]!))
      this.finish(slot, CANCELLED, nowMs);
    else this.review(set, nowMs);
  }

  /** Must follow each change of a set. It ends a sealed set that has no unfinished member. */
  review(set: JobSet, nowMs: number): void {
    if (set.state === 'sealed' && set.unfinished === 0) {
      set.state = 'ended';
      if (set.seal !== NONE) this.makeAvailable(set.seal);
    }
    this.table.sets.rest(set, nowMs);
  }

  /** Ends the wait of a delayed, retrying or postponed job, or of a seal. `earlyAtMs` is for a backoff that is cut short. */
  makeAvailable(slot: number, earlyAtMs?: number): void {
    const { table } = this;
    const state = table.rows.state[slot]!;
    table.leave(slot);
    if (state === RETRYING) {
      const details = table.rows.detailsOf(slot);
      details.availableAtMs = earlyAtMs ?? table.rows.rank[slot]!;
      details.error = details.stack = undefined;
      table.charge(details);
    }
    if (reportedState(state) === DELAYED) this.#enqueue(slot);
    else {
      table.rows.rank[slot] = 0;
      table.enter(slot, WAITING);
      table.offer(slot);
    }
    if (state !== POSTPONED) this.observers.updated(table, slot);
  }

  /** Enqueues a failed job again. */
  restart(slot: number, nowMs: number): void {
    const { table } = this;
    table.leave(slot);
    table.dropDetails(slot);
    table.rows.detailsOf(slot).isRestarted = true;
    table.rows.enqueuedAtMs[slot] = nowMs;
    table.rows.dueAtMs[slot] = 0;
    table.sets.uncount(table.rows.set[slot]!, FAILED);
    table.countUnfinished(slot, 1);
    this.#enqueue(slot);
    this.observers.updated(table, slot);
  }

  /** Passes the checkpoint and the output of a failed job on to the record that corrects it. */
  handOver(slot: number, offset: number): void {
    const { rows, checkpoints, outputs } = this.table;
    const from = rows.offset[slot]!;
    this.observers.forgetting(this.table, slot); // Its watchers can still read all of its output.
    checkpoints.set(offset, checkpoints.get(from));
    outputs.move(from, offset);
  }

  /** Takes a waiting job that is not ready out of its key's order. */
  detach(slot: number): void {
    this.#leaveKey(slot);
    this.table.rows.key[slot] = 0;
  }

  start(lease: Lease, nowMs: number): Details {
    this.table.addLease(lease);
    const details = countStart(this.table, lease.slot, nowMs);
    if (details.expired !== undefined) details.expired.at(-1)!.isSuperseded = true;
    this.observers.updated(this.table, lease.slot);
    return details;
  }

  /** Sets the state of a leased job. Returns false if the job is finished afterwards. */
  mark(lease: Lease, state: LeasedState, nowMs: number): boolean {
    const { table } = this;
    const { slot } = lease;
    const before = table.rows.state[slot]!;
    if (state === 'running' && table.rows.state[slot] === WAITING) {
      countStart(this.table, slot, nowMs);
      table.tenants.startWaiter(table.rows.tenant[slot]!, nowMs);
    }
    if (state === 'waiting' && table.rows.state[slot] === RUNNING && this.#undoStart(lease, nowMs)) {
      table.leave(slot);
      table.enter(slot, WAITING);
      table.tenants.countWaiter(table.rows.tenant[slot]!, 1);
    }
    return this.#announce(slot, before);
  }

  settle(lease: Lease, settlement: MachineSettlement, nowMs: number): void {
    const { slot } = lease;
    const before = this.table.rows.state[slot]!;
    this.table.deleteLease(lease);
    if (isFinished(before)) return this.#endRevoked(lease);
    if (before === WAITING) {
      countStart(this.table, slot, nowMs);
      this.table.tenants.countWaiter(this.table.rows.tenant[slot]!, -1);
    }
    this.#apply(lease, settlement, nowMs);
    this.#announce(slot, before);
  }

  /**
   * Finishes an unfinished job. A lease that it has is revoked, and keeps its key closed. If a member of the job's own set
   * replaces it, it does not count, and the set is reviewed once that member is in.
   */
  finish(slot: number, state: number, nowMs: number, replacingSet?: string): void {
    const successor = this.#finishAlone(slot, state, nowMs, replacingSet);
    if (successor === undefined) return;
    if (state === CANCELLED) this.finish(successor, CANCELLED, nowMs, replacingSet);
    else this.#promote(successor, slot, nowMs);
  }

  /** Cancels and removes an unfinished job. Its successor is cancelled only if it has the same tenant. */
  erase(slot: number, nowMs: number): void {
    const { rows } = this.table;
    const tenant = rows.tenant[slot];
    const successor = this.#finishAlone(slot, CANCELLED, nowMs);
    if (successor !== undefined && rows.tenant[successor] !== tenant) return this.#promote(successor, slot, nowMs);
    if (successor !== undefined) this.finish(successor, CANCELLED, nowMs);
    if (rows.idAt[slot] !== 0) this.forget(slot);
  }

  /**
   * Finishes a job, but not its successor, which is a later job that waits to take over its id. Returns the successor's
   * slot, if there is one. The caller must cancel or promote that job.
   */
  #finishAlone(slot: number, state: number, nowMs: number, replacingSet?: string): number | undefined {
    const { table } = this;
    const { rows, successors } = table;
    const details = rows.details.get(slot);
    const lease = details?.lease;
    const set = rows.set[slot] === 0 ? undefined : table.sets.at(rows.set[slot]!);
    const isInternal = rows.isInternal(slot);
    const successor = successors.size === 0 ? undefined : successors.get(rows.offset[slot]!);
    if (rows.state[slot] === PARKED && !isInternal) successors.delete(rows.rank[slot]!);
    if (lease !== undefined && rows.state[slot] === WAITING) table.tenants.countWaiter(rows.tenant[slot]!, -1);
    table.expired.clear(details);
    table.replacements.set(slot, undefined);
    table.leave(slot);
    table.countUnfinished(slot, -1);
    rows.rank[slot] = ++table.counters.sequence;
    table.enter(slot, state);
    if (lease === undefined) this.#leaveKey(slot);
    else this.listener.revoked?.(lease.worker, lease.token);
    if (rows.idAt[slot] !== 0) this.#report(slot, nowMs);
    if (rows.idAt[slot] === 0 || isInternal) this.forget(slot);
    if (set !== undefined && set.name !== replacingSet) {
      if (!isInternal) set.counts[state]! += 1;
      this.review(set, nowMs);
    }
    return successor;
  }

  /** Frees the id of a job in any state for a job of the set `bySet`, without reporting an outcome. */
  discard(slot: number, nowMs: number, bySet: string | undefined): void {
    const { rows, ids, sets } = this.table;
    if (!isFinished(rows.state[slot]!)) {
      ids.delete(slot);
      return this.finish(slot, CANCELLED, nowMs, bySet);
    }
    if (sets.names.nameOf(rows.set[slot]!) === bySet) sets.uncount(rows.set[slot]!, rows.state[slot]!);
    this.forget(slot);
  }

  /** Removes a finished job. Its row stays for as long as a revoked lease needs it. */
  forget(slot: number): void {
    const { table } = this;
    const details = table.rows.details.get(slot);
    this.observers.forgetting(table, slot);
    table.leave(slot);
    table.ids.delete(slot);
    this.#freePayload(slot);
    if (typeof details?.result === 'number') this.listener.freed?.(details.result);
    this.#freeOutput(table.rows.offset[slot]!);
    table.checkpoints.set(table.rows.offset[slot]!, undefined);
    if (details?.lease === undefined) table.remove(slot);
    else table.changes.changed(slot);
  }

  #apply(lease: Lease, settlement: MachineSettlement, nowMs: number): void {
    const { slot } = lease;
    const details = this.table.rows.detailsOf(slot);
    switch (settlement.kind) {
      case 'complete':
        details.result = settlement.result;
        return this.finish(slot, COMPLETED, nowMs);
      case 'fail':
        if (settlement.error.code === 'EXPIRED') {
          this.#refundRate(lease, nowMs);
          uncountStart(details);
        }
        details.error = truncated(settlement.error);
        details.letter = settlement.letter;
        recordFailureDetails(this.table, slot, settlement);
        return this.finish(slot, FAILED, nowMs);
      case 'retry':
        if (settlement.hasStarted === false) this.#refundRate(lease, nowMs);
        recordRetry(this.table, slot, settlement, nowMs);
        recordFailureDetails(this.table, slot, settlement);
        return this.#suspend(slot, RETRYING, nowMs + settlement.delayMs);
      case 'release':
        if (!settlement.hasStarted) this.#refundRate(lease, nowMs);
        if (!settlement.hasStarted && !this.#undoStart(lease, nowMs)) return;
        if (details.starts === 0 && !details.isRestarted) resetUnstarted(this.table, slot, details);
        return settlement.delayMs ? this.#suspend(slot, POSTPONED, nowMs + settlement.delayMs) : this.#giveBack(slot);
      case 'repeat':
        return this.#repeat(slot, settlement.dueAtMs, nowMs);
      case 'expire':
        details.crashes += 1;
        return this.#giveBack(slot);
    }
  }

  /** A token is the time of its lease in microseconds, or later. */
  #refundRate({ slot, token }: Lease, nowMs: number): void {
    this.table.tenants.refundPick(this.table.rows.tenant[slot]!, Math.min(nowMs, Math.floor(token / 1_000)));
  }

  #repeat(slot: number, dueAtMs: number, nowMs: number): void {
    const { table } = this;
    if (!table.rows.isInternal(slot)) return this.finish(slot, COMPLETED, nowMs);
    table.dropDetails(slot);
    table.checkpoints.set(table.rows.offset[slot]!, undefined);
    table.rows.dueAtMs[slot] = dueAtMs;
    table.rows.order[slot] = ++table.counters.sequence;
    this.#suspend(slot, DELAYED, dueAtMs);
  }

  /** Reports a change of state, unless `finish` has. Returns whether the job is unfinished. */
  #announce(slot: number, before: number): boolean {
    const state = this.table.rows.state[slot]!;
    if (state === FREE || isFinished(state)) return false;
    if (reportedState(state) !== before) this.observers.updated(this.table, slot);
    return true;
  }

  /** Reports the end of a tracked job. */
  #report(slot: number, nowMs: number): void {
    const { table } = this;
    const details = table.rows.detailsOf(slot);
    details.finishedAtMs = nowMs;
    if (table.rows.state[slot] !== FAILED) {
      details.error = details.stack = undefined;
      if (!table.keepsPayloads) this.#freePayload(slot);
      table.checkpoints.set(table.rows.offset[slot]!, undefined);
    }
    table.charge(details);
    this.listener.finished?.(describeJob(table, slot));
    this.observers.updated(table, slot);
  }

  /** Gives a successor the id of the finished job that it follows. */
  #promote(slot: number, follows: number, nowMs: number): void {
    const { table } = this;
    const id = table.ids.get(follows)!.slice();
    table.successors.delete(table.rows.offset[follows]!);
    this.discard(follows, nowMs, table.sets.names.nameOf(table.rows.set[slot]!));
    table.leave(slot);
    table.ids.set(slot, id);
    this.#schedule(slot);
    this.observers.updated(table, slot);
  }

  #park(slot: number, follows: number): void {
    const { rows, successors } = this.table;
    rows.order[slot] = 0;
    rows.rank[slot] = follows === NONE ? 0 : rows.offset[follows]!;
    if (follows !== NONE) successors.set(rows.offset[follows]!, slot);
    this.table.enter(slot, PARKED);
  }

  #schedule(slot: number): void {
    const { rows, counters } = this.table;
    if (rows.dueAtMs[slot] === 0) return this.#enqueue(slot);
    rows.order[slot] = ++counters.sequence;
    rows.rank[slot] = rows.dueAtMs[slot]!;
    this.table.enter(slot, DELAYED);
  }

  /** The job has not started after all. If a purge has passed it as running, it is cancelled, and this returns false. */
  #undoStart({ slot, token, isPurged }: Lease, nowMs: number): boolean {
    const { rows, counters } = this.table;
    uncountStart(rows.detailsOf(slot));
    if ((token > counters.purgedToken && !isPurged) || rows.idAt[slot] === 0 || rows.isInternal(slot)) return true;
    // A successor, which waits to take over this job's id, must still run: the purge either spared it or came before
    // it.
    const successor = this.#finishAlone(slot, CANCELLED, nowMs);
    if (successor !== undefined) this.#promote(successor, slot, nowMs);
    return false;
  }

  #enqueue(slot: number): void {
    const { rows, keys, counters } = this.table;
    rows.order[slot] = ++counters.sequence;
    rows.rank[slot] = 0;
    if (rows.key[slot] !== 0) keys.append(slot);
    this.table.enter(slot, WAITING);
    this.table.offer(slot);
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

  #endRevoked({ slot, token }: Lease): void {
    const { table } = this;
    this.#leaveKey(slot);
    if (table.rows.idAt[slot] === 0) table.remove(slot);
    const replacement = table.replacements.slotOf(token);
    if (replacement === undefined) return;
    table.replacements.set(replacement, undefined);
    table.changes.changed(replacement);
    table.offer(replacement);
  }

  #leaveKey(slot: number): void {
    if (this.table.rows.key[slot] === 0) return;
    this.table.keys.remove(slot);
    this.table.offer(slot);
  }

  #freeOutput(offset: number): void {
    for (const range of this.table.outputs.of(offset))
      for (const handle of range.handles()) this.listener.freed?.(handle);
    this.table.outputs.delete(offset);
  }

  #freePayload(slot: number): void {
    const payload = this.table.rows.payloadOf(slot);
    if (payload !== NONE) this.listener.freed?.(payload);
    this.table.rows.setPayload(slot, NONE);
  }
}
