import { fromUtf8 } from '@trunkline/kernel';
import { DEFAULT_JOB_RETENTION, JOB_STATES } from '../src/index.js';
import type { JobChange, JobClaim, JobRetention, JobState, MachineSettlement, NewJob } from '../src/index.js';

interface ModelJob {
  readonly offset: number;
  readonly bytes: number;
  readonly priority: number;
  readonly kind: string;
  id: string | undefined;
  key: string | undefined;
  state: JobState | 'postponed';
  order: number;
  turn: number;
  enqueuedMs: number;
  dueMs: number;
  finishedMs: number;
  starts: number;
  attempt: number;
  crashes: number;
  lease: { token: number; worker: string; claim: number; leaseMs: number; untilMs: number } | undefined;
}

const isFinished = ({ state }: ModelJob) => state === 'completed' || state === 'failed' || state === 'cancelled';

/** The rules of a queue in their plainest form: one array of jobs and no index. */
export class QueueModel {
  jobs: ModelJob[] = [];
  retention: JobRetention = DEFAULT_JOB_RETENTION;
  #sequence = 0;
  #token = 0;
  #purgedToken = 0;
  #higherPicks = 0;
  #lastLower = 0;

  get leased(): ModelJob[] {
    return this.jobs.filter(({ lease }) => lease !== undefined).sort((a, b) => a.lease!.token - b.lease!.token);
  }

  /** What a list of all jobs shows. */
  get visible() {
    const jobs = this.jobs.filter((job) => job.id !== undefined || !isFinished(job));
    return jobs.map(({ offset, id, state, starts }) => ({
      offset,
      id,
      state: state === 'postponed' ? 'waiting' : state,
      starts,
    }));
  }

  get counts() {
    const { visible } = this;
    return Object.fromEntries(JOB_STATES.map((state) => [state, visible.filter((job) => job.state === state).length]));
  }

  add({ offset, bytes, priority = 16, kind = '', dueAtMs, history: past, ...given }: NewJob, nowMs: number): boolean {
    const id = given.id && fromUtf8(given.id);
    const existing = id === undefined ? undefined : this.#find(id);
    if (existing !== undefined) {
      if (!isFinished(existing) && given.replaces !== true) return false;
      if (past !== undefined && (!isFinished(existing) || existing.enqueuedMs >= past.enqueuedAtMs)) return false;
      existing.id = undefined;
      this.#finish(existing, 'cancelled', nowMs);
    }
    const key = given.key === null ? undefined : `${priority} ${fromUtf8(given.key)}`;
    const state = past?.state ?? (dueAtMs === undefined ? 'waiting' : 'delayed');
    const history = { turn: 0, finishedMs: 0, starts: past?.starts ?? 0, attempt: 1, crashes: 0, lease: undefined };
    const order = ++this.#sequence;
    if (past?.state !== undefined)
      [history.turn, history.finishedMs] = [order, Math.min(past.finishedAtMs ?? 0, nowMs)];
    const times = { enqueuedMs: past?.enqueuedAtMs ?? given.timestampMs, dueMs: dueAtMs ?? 0 };
    this.jobs.push({ offset, bytes, priority, kind, id, key, state, order, ...times, ...history });
    this.#settleDown();
    if (past?.state !== undefined) this.#forget(nowMs);
    else if (dueAtMs !== undefined) this.#promote(nowMs);
    return true;
  }

  advance(nowMs: number): void {
    this.expire(({ lease }) => lease!.untilMs <= nowMs, nowMs);
    this.#promote(nowMs);
    this.#forget(nowMs);
  }

  expire(matches: (job: ModelJob) => boolean, nowMs: number): void {
    for (const { lease } of this.leased.filter(matches)) this.#end({ kind: 'expire', token: lease!.token }, nowMs);
  }

  claim({ kinds = [''], worker, number, leaseMs, ...demand }: JobClaim, nowMs: number) {
    const taken: ModelJob[] = [];
    const isFull = () =>
      taken.length >= demand.count || taken.reduce((sum, { bytes }) => sum + bytes, 0) >= demand.bytes;
    while (!isFull()) {
      const startable = this.jobs.filter((job) => this.#canStart(job) && kinds.includes(job.kind));
      if (startable.length === 0) break;
      const priority = this.#choose([...new Set(startable.map((job) => job.priority))].sort((a, b) => a - b));
      const first = startable.filter((job) => job.priority === priority).sort((a, b) => a.turn - b.turn)[0]!;
      if (demand.ignoresKeys === true) first.key = undefined;
      for (const job of first.key === undefined ? [first] : this.#inKey(first.key).slice(0, demand.perKeyMax)) {
        if (isFull() || job.state !== 'waiting' || !kinds.includes(job.kind)) break;
        this.#token = Math.max(this.#token + 1, nowMs * 1_000);
        job.lease = { token: this.#token, worker, claim: number, leaseMs, untilMs: nowMs + leaseMs };
        job.state = 'running';
        job.starts += 1;
        taken.push(job);
      }
      this.#settleDown();
    }
    return taken.map(({ offset, id, attempt, crashes, lease }) => ({
      offset,
      id,
      attempt,
      crashes,
      token: lease!.token,
    }));
  }

  settle(settlement: MachineSettlement, nowMs: number): boolean {
    const job = this.jobs.find(({ lease }) => lease?.token === settlement.token);
    if (job === undefined) return false;
    const isRevoked = isFinished(job);
    this.#end(settlement, nowMs);
    this.#forget(nowMs);
    return !isRevoked;
  }

  mark(token: number, state: 'waiting' | 'running', nowMs: number): boolean {
    const job = this.jobs.find(({ lease }) => lease?.token === token);
    if (job !== undefined && !isFinished(job) && job.state !== state) {
      Object.assign(job, { state, starts: job.starts + (state === 'running' ? 1 : -1) });
      if (state === 'waiting') this.#cancelIfPurged(job, token, nowMs);
    }
    this.#forget(nowMs);
    return job !== undefined && !isFinished(job);
  }

  adopt(token: number, id: string): boolean {
    const job = this.jobs.find(({ lease, state }) => lease?.token === token && state === 'running');
    const existing = this.#find(id);
    if (job === undefined || job.id !== undefined) return job !== undefined && job === existing;
    if (existing !== undefined && !isFinished(existing)) return false;
    if (existing !== undefined) existing.id = undefined;
    job.id = id;
    this.#settleDown();
    return true;
  }

  change(id: string, change: JobChange, nowMs: number): boolean {
    const job = this.#find(id);
    if (job === undefined) return false;
    if (change === 'cancel' ? isFinished(job) : job.state !== (change === 'retry' ? 'failed' : 'delayed')) return false;
    if (change === 'cancel') {
      this.#finish(job, 'cancelled', nowMs);
      this.#forget(nowMs);
    } else {
      Object.assign(job, { state: 'waiting', order: ++this.#sequence, turn: 0, enqueuedMs: nowMs });
      if (change === 'retry') Object.assign(job, { starts: 0, attempt: 1, crashes: 0 });
      this.#settleDown();
    }
    return true;
  }

  purge(includesDelayed: boolean, nowMs: number): number {
    this.#purgedToken = this.#token;
    const states = ['waiting', 'postponed', 'retrying', includesDelayed && 'delayed'];
    const jobs = this.jobs.filter(({ state }) => states.includes(state));
    for (const job of jobs) {
      this.#finish(job, 'cancelled', nowMs);
      this.#forget(nowMs);
    }
    return jobs.length;
  }

  #find(id: string): ModelJob | undefined {
    return this.jobs.find((job) => job.id === id);
  }

  #end(settlement: MachineSettlement, nowMs: number): void {
    const job = this.jobs.find(({ lease }) => lease?.token === settlement.token)!;
    job.lease = undefined;
    if (!isFinished(job)) {
      if (job.state === 'waiting') job.starts += 1;
      if (settlement.kind === 'complete') this.#finish(job, 'completed', nowMs);
      else if (settlement.kind === 'fail') this.#finish(job, 'failed', nowMs);
      else if (settlement.kind === 'retry') {
        Object.assign(job, { state: 'retrying', dueMs: nowMs + settlement.delayMs, attempt: settlement.attempt });
        [job.turn, job.crashes] = [0, 0];
      } else {
        job.state = 'waiting';
        if (settlement.kind === 'release' && settlement.delayMs)
          Object.assign(job, { state: 'postponed', dueMs: nowMs + settlement.delayMs, turn: 0 });
        if (settlement.kind === 'expire') job.crashes += 1;
        else if (!settlement.hasStarted) {
          job.starts -= 1;
          this.#cancelIfPurged(job, settlement.token, nowMs);
        }
      }
    }
    this.#settleDown();
  }

  #cancelIfPurged(job: ModelJob, token: number, nowMs: number): void {
    if (token <= this.#purgedToken && job.id !== undefined) this.#finish(job, 'cancelled', nowMs);
  }

  #finish(job: ModelJob, state: JobState, nowMs: number): void {
    Object.assign(job, { state, finishedMs: nowMs, turn: ++this.#sequence });
    this.#settleDown();
  }

  #promote(nowMs: number): void {
    const due = this.jobs.filter(
      ({ state, dueMs }) => ['delayed', 'retrying', 'postponed'].includes(state) && dueMs <= nowMs,
    );
    for (const job of due.sort((a, b) => a.dueMs - b.dueMs || a.order - b.order)) {
      if (job.state === 'delayed') job.order = ++this.#sequence;
      job.state = 'waiting';
      this.#settleDown();
    }
  }

  #forget(nowMs: number): void {
    const { keepFinishedCount, keepFinishedMs } = this.retention;
    const kept = this.jobs.filter((job) => job.id !== undefined && isFinished(job)).sort((a, b) => a.turn - b.turn);
    for (const [index, job] of kept.entries()) {
      if (kept.length - index <= keepFinishedCount && job.finishedMs + keepFinishedMs > nowMs) break;
      job.id = undefined;
    }
    this.#settleDown();
  }

  /** Drops the jobs that nothing needs, and gives a turn to those that have become startable. */
  #settleDown(): void {
    this.jobs = this.jobs.filter((job) => !isFinished(job) || job.id !== undefined || job.lease !== undefined);
    for (const job of this.jobs) if (job.turn === 0 && this.#canStart(job)) job.turn = ++this.#sequence;
  }

  #inKey(key: string): ModelJob[] {
    const isQueued = (job: ModelJob) => job.lease !== undefined || (job.state !== 'delayed' && !isFinished(job));
    return this.jobs.filter((job) => job.key === key && isQueued(job)).sort((a, b) => a.order - b.order);
  }

  #canStart(job: ModelJob): boolean {
    if (job.lease !== undefined) return false;
    if (job.state !== 'waiting' || job.key === undefined) return job.state === 'waiting';
    const queue = this.#inKey(job.key);
    return queue[0] === job && queue.every(({ lease }) => lease === undefined);
  }

  #choose([highest, ...lower]: number[]): number {
    if (lower.length === 0 || ++this.#higherPicks < 8) return highest!;
    this.#higherPicks = 0;
    this.#lastLower = lower.find((priority) => priority > this.#lastLower) ?? lower[0]!;
    return this.#lastLower;
  }
}
