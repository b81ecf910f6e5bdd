import { DEFAULT_JOB_RETENTION, INTERNAL_ID_PREFIX, JOB_STATES } from '../src/index.js';
import type { JobAdmission, JobChange, JobClaim, JobCleaning, JobPurge, JobRetention, JobState } from '../src/index.js';
import type { JobScope, MachineSettlement, NewJob } from '../src/index.js';
import {
  type ModelJob,
  countIn,
  isFinished,
  isInScope,
  latestLease,
  modelJobOf,
  stateOf,
  summaryOf,
} from './model-job.js';
import { SetModel } from './set-model.js';
import { TenantModel } from './tenant-model.js';

/** The rules of a queue in their plainest form: one array of jobs and no index. */
export class QueueModel {
  jobs: ModelJob[] = [];
  retention: JobRetention = DEFAULT_JOB_RETENTION;
  readonly tenants = new TenantModel(() => this.jobs);
  readonly sets = new SetModel(() => this.jobs);
  #sequence = 0;
  #token = 0;
  #higherPicks = 0;
  #lastLower = 0;

  get leased(): ModelJob[] {
    return this.jobs.filter(({ lease }) => lease !== undefined).sort((a, b) => a.lease!.token - b.lease!.token);
  }

  /** What a list of all jobs shows. */
  get visible() {
    return this.#listed.map(summaryOf);
  }

  counts(scope: JobScope = {}) {
    return countIn(
      this.#listed.filter((job) => isInScope(job, scope)),
      JOB_STATES,
    );
  }

  add(given: NewJob, nowMs: number): JobAdmission | 'cancelled' {
    const job = modelJobOf(given, nowMs);
    const holder = job.id === undefined ? undefined : this.find(job.id);
    const isNew = !job.isInternal && (given.history ?? given.corrects) === undefined;
    const existing = holder !== undefined && isNew && this.#yieldsId(holder, given, nowMs) ? undefined : holder;
    const corrects = given.corrects !== undefined && !job.isInternal;
    if (corrects && (existing?.state !== 'failed' || existing.offset !== given.corrects)) return 'taken';
    if (corrects) Object.assign(job, { checkpoint: existing!.checkpoint, outputs: existing!.outputs });
    const admission = this.#admit(job, given, existing, nowMs);
    const isSetCancelled = this.sets.byName.get(job.set ?? '')?.isCancelled === true;
    if (admission === 'taken' && isNew && job.set !== undefined && !isSetCancelled)
      this.sets.open((existing!.set ??= job.set));
    if (admission !== 'added') return admission;
    if (given.isRedriven === true && existing?.set !== job.set) this.sets.count({ ...job, state: 'failed' }, -1);
    if (holder !== existing) holder!.id = undefined;
    if (existing !== undefined && !isFinished(existing) && given.replaces !== true) {
      const earlier = this.#successorOf(existing);
      if (earlier !== undefined) this.#finish(earlier, 'cancelled', nowMs, job.set);
      Object.assign(job, { state: 'parked', id: undefined, follows: existing });
    } else if (existing !== undefined) this.#takeId(existing, job, nowMs);
    const isImportedOutcome = isFinished(job);
    job.order = ++this.#sequence;
    if (isImportedOutcome) job.turn = job.order;
    else this.tenants.arrive(job.tenant);
    this.jobs.push(job);
    this.#settleDown();
    if (job.set !== undefined) {
      const set = this.sets.open(job.set);
      if (job.isInternal) set.state = 'sealed';
      else if (isFinished(job)) this.sets.count(job, 1);
      else if (set.isCancelled && !corrects) this.#finish(job, 'cancelled', nowMs);
      this.#review(job.set, nowMs);
    }
    if (isImportedOutcome || job.set !== undefined) this.#forget(nowMs);
    if (job.dueMs !== 0 && !isImportedOutcome) this.#promote(nowMs);
    return job.state === 'cancelled' && !isImportedOutcome ? 'cancelled' : 'added';
  }

  advance(nowMs: number): void {
    this.tenants.advance(nowMs);
    this.expire(({ lease }) => lease!.untilMs <= nowMs, nowMs);
    this.#promote(nowMs);
    this.#forget(nowMs);
    this.sets.forget(nowMs);
  }

  expire(matches: (job: ModelJob) => boolean, nowMs: number): void {
    for (const job of this.leased.filter(matches)) {
      if (!isFinished(job)) job.expired = [...job.expired, job.lease!].slice(-8);
      this.#end({ kind: 'expire', token: job.lease!.token }, nowMs);
    }
  }

  /** The job that has this lease, after reviving it if the rules allow that. */
  holderOf(token: number, nowMs: number, isSettling = false): ModelJob | undefined {
    const job = this.jobs.find((each) => latestLease(each)?.token === token);
    if (job === undefined || job.lease !== undefined) return job;
    const lease = latestLease(job)!;
    if (this.#withKeyOf(job).some((each) => each.lease !== undefined && each.lease.claim !== lease.claim))
      return undefined;
    const first = this.#queueOf(job).find((each) => !isFinished(each))!;
    if (!isSettling && latestLease(first)?.claim !== lease.claim) return undefined;
    job.expired.pop();
    lease.untilMs = nowMs + lease.leaseMs;
    return Object.assign(job, { lease, state: 'running', crashes: 0 });
  }

  claim({ kinds = [''], worker, number, leaseMs, ...demand }: JobClaim, nowMs: number) {
    const taken: ModelJob[] = [];
    const isFull = () =>
      taken.length >= demand.count || taken.reduce((sum, { bytes }) => sum + bytes, 0) >= demand.bytes;
    while (!isFull()) {
      const picked = this.#pick(kinds, demand.takesInternal === true, nowMs);
      if (picked === undefined) break;
      if (demand.ignoresKeys === true) picked.key = undefined;
      const rivals = this.#withKeyOf(picked)
        .filter((job) => this.#canStart(job))
        .sort((a, b) => a.priority - b.priority);
      const first = rivals.find((job) => job !== picked && job.overtakes >= 32 && kinds.includes(job.kind)) ?? picked;
      for (const job of rivals) job.overtakes += 1;
      const perKeyMax = first.tenant === '' && first === rivals[0] ? demand.perKeyMax : 1;
      for (const job of this.#queueOf(first).slice(0, perKeyMax)) {
        if (isFull() || job.state !== 'waiting' || !(job.isInternal || kinds.includes(job.kind))) break;
        if (job.replaced !== undefined) break;
        this.#token = Math.max(this.#token + 1, nowMs * 1_000);
        job.lease = {
          token: this.#token,
          worker,
          claim: number,
          leaseMs,
          untilMs: nowMs + Math.max(leaseMs, job.minLeaseMs),
          isPurged: false,
          emitted: 0,
        };
        job.overtakes = 0;
        job.lastToken = this.#token;
        job.state = 'running';
        job.starts += 1;
        taken.push(job);
      }
      this.#settleDown();
    }
    return taken.map(({ offset, id, attempt, crashes, starts, checkpoint, lease }) => ({
      starts,
      offset,
      id,
      attempt,
      crashes,
      checkpoint,
      token: lease!.token,
    }));
  }

  settle(settlement: MachineSettlement, nowMs: number): boolean {
    if (settlement.kind !== 'expire' && !this.holderOf(settlement.token, nowMs, true))
      this.#noteLate(settlement, nowMs);
    const job = this.jobs.find(({ lease }) => lease?.token === settlement.token);
    if (job === undefined) return false;
    const isRevoked = isFinished(job);
    this.#end(settlement, nowMs);
    this.#forget(nowMs);
    return !isRevoked;
  }

  mark(token: number, state: 'waiting' | 'running', nowMs: number): boolean {
    const job = this.holderOf(token, nowMs);
    if (job !== undefined && !isFinished(job) && job.state !== state) {
      Object.assign(job, { state, starts: job.starts + (state === 'running' ? 1 : -1) });
      if (state === 'waiting') this.#cancelIfPurged(job, job.lease!.isPurged, nowMs);
      else this.tenants.startWaiter(job.tenant, nowMs);
    }
    this.#forget(nowMs);
    return job !== undefined && !isFinished(job);
  }

  adopt(token: number, id: string, nowMs: number): boolean {
    this.holderOf(token, nowMs);
    const job = this.jobs.find(({ lease, state }) => lease?.token === token && state === 'running');
    const existing = this.find(id);
    if (id.startsWith(INTERNAL_ID_PREFIX)) return false;
    if (job === undefined || job.id !== undefined) return job !== undefined && job === existing;
    if (existing !== undefined && !isFinished(existing)) return false;
    if (existing !== undefined) existing.id = undefined;
    job.id = id;
    this.#settleDown();
    return true;
  }

  change(id: string, change: JobChange | 'remove', nowMs: number, ifFailedAt?: number): boolean {
    const job = this.find(id);
    if (job === undefined) return false;
    if (ifFailedAt !== undefined && (job.state !== 'failed' || job.offset !== ifFailedAt)) return false;
    if (change === 'remove') return isFinished(job) && this.#remove([job]) === 1;
    if (change === 'runNow' && job.state === 'retrying') {
      job.state = 'waiting';
      this.#settleDown();
      return true;
    }
    if (change === 'cancel' ? isFinished(job) : job.state !== (change === 'retry' ? 'failed' : 'delayed')) return false;
    if (change === 'cancel') {
      this.#finish(job, 'cancelled', nowMs);
      this.#forget(nowMs);
    } else {
      if (change === 'retry') this.sets.count(job, -1);
      if (job.set !== undefined) this.sets.open(job.set);
      this.tenants.arrive(job.tenant);
      Object.assign(job, { state: 'waiting', order: ++this.#sequence, turn: 0, enqueuedMs: nowMs });
      if (change === 'retry')
        Object.assign(job, { starts: 0, attempt: 1, crashes: 0, minLeaseMs: 0, expiresMs: Infinity });
      this.#settleDown();
    }
    return true;
  }

  purge({ tenant, states }: JobPurge, nowMs: number): number {
    const jobs = this.jobs.filter((job) => !job.isInternal && job.tenant === (tenant ?? job.tenant));
    for (const { lease } of jobs) if (lease !== undefined && states.includes('waiting')) lease.isPurged = true;
    return this.#cancelAll(
      jobs.filter((job) => states.some((state) => state === stateOf(job))),
      nowMs,
    );
  }

  cancelSet(name: string, nowMs: number): number {
    this.sets.open(name).isCancelled = true;
    this.#review(name, nowMs);
    return this.#cancelAll(this.sets.members(name), nowMs);
  }

  clean({ state, olderThanMs, ...scope }: JobCleaning, nowMs: number): number {
    const jobs = this.#listed.filter((job) => job.state === state && job.finishedMs + olderThanMs <= nowMs);
    return this.#remove(jobs.filter((job) => isInScope(job, scope)));
  }

  #remove(jobs: readonly ModelJob[]): number {
    for (const job of jobs) job.id = undefined;
    this.#settleDown();
    return jobs.length;
  }

  find(id: string): ModelJob | undefined {
    return this.jobs.find((job) => job.id === id);
  }

  get #listed(): ModelJob[] {
    return this.jobs.filter((job) => !job.isInternal && (job.id !== undefined || !isFinished(job)));
  }

  #admit(
    job: ModelJob,
    { replaces, follows, history, maxWaiting = Infinity }: NewJob,
    existing: ModelJob | undefined,
    nowMs: number,
  ) {
    if (job.state === 'parked' && (this.sets.byName.get(job.set!)?.state ?? 'open') !== 'open') return 'taken';
    const replaced = existing === undefined || isFinished(existing) ? undefined : existing;
    if (history !== undefined && !job.isInternal) {
      if (replaced !== undefined || (existing?.enqueuedMs ?? -1) >= history.enqueuedAtMs) return 'taken';
    } else if (replaced !== undefined && replaces !== true) {
      if (follows !== true || replaced.starts === 0 || job.isInternal) return 'taken';
    }
    const counts = (each: ModelJob) =>
      !isFinished(each) && each.isInternal === job.isInternal && (job.isInternal || each.state !== 'running');
    if (
      isFinished(job) ||
      (replaced !== undefined && ((replaces === true && counts(replaced)) || this.#successorOf(replaced)))
    )
      return 'added';
    return this.jobs.filter((each) => counts(each) && each.expiresMs > nowMs).length >= maxWaiting ? 'full' : 'added';
  }

  #yieldsId(job: ModelJob, by: NewJob, nowMs: number): boolean {
    if (by.replaces === true && job.replaced !== undefined) return false;
    return job.expiresMs <= nowMs && !isFinished(job) && (job.lease ?? this.#successorOf(job)) === undefined;
  }

  #successorOf(job: ModelJob): ModelJob | undefined {
    return this.jobs.find(({ follows, state }) => follows === job && state === 'parked');
  }

  #takeId(from: ModelJob, by: ModelJob, nowMs: number): void {
    from.id = undefined;
    if (!isFinished(from) && !from.isInternal) by.replaced = from.state === 'running' ? from : from.replaced;
    if (!isFinished(from)) this.#finish(from, 'cancelled', nowMs, by.set);
    else if (from.set === by.set) this.sets.count(from, -1);
    this.#settleDown();
  }

  #pick(kinds: readonly string[], takesInternal: boolean, nowMs: number): ModelJob | undefined {
    const ready = this.jobs.filter((job) => this.#canStart(job)).sort((a, b) => a.turn - b.turn);
    if (takesInternal && ready.some((job) => job.isInternal)) return ready.find((job) => job.isInternal);
    const jobs = ready.filter(
      (job) => !job.isInternal && kinds.includes(job.kind) && this.tenants.isEligible(job.tenant, nowMs),
    );
    if (jobs.length === 0) return undefined;
    const priority = this.#choose([...new Set(jobs.map((job) => job.priority))].sort((a, b) => a - b));
    const candidates = jobs.filter((job) => job.priority === priority);
    const tenant = this.tenants.pick(candidates, nowMs);
    return candidates.find((job) => job.tenant === tenant);
  }

  #cancelAll(jobs: readonly ModelJob[], nowMs: number): number {
    for (const job of jobs) {
      if (!isFinished(job)) this.#finish(job, 'cancelled', nowMs);
      this.#forget(nowMs);
    }
    return jobs.length;
  }

  #review(set: string, nowMs: number): void {
    const seal = this.sets.review(set, nowMs);
    if (seal !== undefined) seal.state = 'waiting';
    this.#settleDown();
  }

  #end(settlement: MachineSettlement, nowMs: number): void {
    const job = this.jobs.find(({ lease }) => lease?.token === settlement.token)!;
    const { isPurged } = job.lease!;
    job.lease = undefined;
    if (!isFinished(job)) {
      if (job.state === 'waiting') job.starts += 1;
      const failure = 'error' in settlement && job.id !== undefined ? settlement : undefined;
      Object.assign(job, { stack: failure?.stack, maxAttempts: failure?.maxAttempts ?? job.maxAttempts });
      if (settlement.kind === 'fail' && settlement.error.code === 'EXPIRED') {
        this.tenants.refund(job.tenant, Math.floor(settlement.token / 1_000));
        job.starts -= 1;
      }
      if (settlement.kind === 'repeat' && job.isInternal) {
        Object.assign(job, { state: 'delayed', dueMs: settlement.dueAtMs, order: ++this.#sequence, turn: 0 });
        Object.assign(job, { starts: 0, attempt: 1, crashes: 0, checkpoint: undefined, expired: [], minLeaseMs: 0 });
      } else if (settlement.kind === 'complete' || settlement.kind === 'repeat') this.#finish(job, 'completed', nowMs);
      else if (settlement.kind === 'fail') this.#finish(job, 'failed', nowMs);
      else if (settlement.kind === 'retry') {
        Object.assign(job, { state: 'retrying', dueMs: nowMs + settlement.delayMs, attempt: settlement.attempt });
        [job.turn, job.crashes] = [0, 0];
        if (settlement.hasStarted === false) this.tenants.refund(job.tenant, Math.floor(settlement.token / 1_000));
      } else {
        job.state = 'waiting';
        if (settlement.kind === 'release' && settlement.delayMs)
          Object.assign(job, { state: 'postponed', dueMs: nowMs + settlement.delayMs, turn: 0 });
        if (settlement.kind === 'expire') job.crashes += 1;
        else if (!settlement.hasStarted) {
          job.starts -= 1;
          this.tenants.refund(job.tenant, Math.floor(settlement.token / 1_000));
          this.#cancelIfPurged(job, isPurged, nowMs);
        }
      }
    }
    this.#settleDown();
    for (const each of this.jobs) if (each.replaced === job) each.replaced = undefined;
    this.#settleDown();
  }

  #noteLate(settlement: MachineSettlement, nowMs: number): void {
    const { token } = settlement;
    const job = this.jobs.find(({ expired }) => expired.some((lease) => lease.token === token));
    if (job === undefined) return;
    Object.assign(job, { crashes: 0, expired: job.expired.filter((lease) => lease.token !== token) });
    if (settlement.kind === 'release' && !settlement.hasStarted) return;
    job.minLeaseMs = Math.max(job.minLeaseMs, 2 * (nowMs - Math.floor(token / 1_000)));
    if (job.lease !== undefined) job.lease.untilMs = Math.max(job.lease.untilMs, nowMs + job.minLeaseMs);
  }

  #cancelIfPurged(job: ModelJob, isPurged: boolean, nowMs: number): void {
    if (isPurged && job.id !== undefined) this.#finish(job, 'cancelled', nowMs, undefined, true);
  }

  #finish(job: ModelJob, state: JobState, nowMs: number, replacingSet?: string, keepsSuccessor = false): void {
    Object.assign(job, { state, finishedMs: nowMs, turn: ++this.#sequence, expired: [] });
    job.hasPayload = state === 'failed' || this.retention.keepsPayloads === true;
    if (job.isInternal) job.id = undefined;
    this.#settleDown();
    if (job.set !== undefined && job.set !== replacingSet) {
      this.sets.count(job, 1);
      this.#review(job.set, nowMs);
    }
    const successor = this.#successorOf(job);
    if (successor === undefined) return;
    if (state === 'cancelled' && !keepsSuccessor) return this.#finish(successor, state, nowMs, replacingSet);
    Object.assign(successor, { id: job.id, state: successor.dueMs ? 'delayed' : 'waiting', order: ++this.#sequence });
    this.#takeId(job, successor, nowMs);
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
    const { keepFinishedCount, keepFinishedMs, failed } = this.retention;
    const finished = this.#listed.filter(isFinished).sort((a, b) => a.turn - b.turn);
    for (const limits of [{ keepCount: keepFinishedCount, keepMs: keepFinishedMs }, ...(failed ? [failed] : [])]) {
      const kept = finished.filter((job) => (failed !== undefined && job.state === 'failed') === (limits === failed));
      for (const [index, job] of kept.entries()) {
        if (kept.length - index <= limits.keepCount && job.finishedMs + limits.keepMs > nowMs) break;
        job.id = undefined;
      }
    }
    this.#settleDown();
  }

  /** Drops the jobs that nothing needs, and gives a turn to those that have become startable. */
  #settleDown(): void {
    this.jobs = this.jobs.filter((job) => !isFinished(job) || job.id !== undefined || job.lease !== undefined);
    for (const job of this.jobs) if (job.turn === 0 && this.#canStart(job)) job.turn = ++this.#sequence;
  }

  #withKeyOf(job: ModelJob): ModelJob[] {
    return job.key === undefined ? [job] : this.jobs.filter(({ key }) => key === job.key);
  }

  #queueOf(job: ModelJob): ModelJob[] {
    const isQueued = (each: ModelJob) => each.lease !== undefined || (stateOf(each) !== 'delayed' && !isFinished(each));
    return this.#withKeyOf(job)
      .filter((each) => each.priority === job.priority && isQueued(each))
      .sort((a, b) => a.order - b.order);
  }

  #canStart(job: ModelJob): boolean {
    if (job.state !== 'waiting' || job.replaced !== undefined) return false;
    return this.#withKeyOf(job).every(({ lease }) => lease === undefined) && this.#queueOf(job)[0] === job;
  }

  #choose([highest, ...lower]: number[]): number {
    if (lower.length === 0 || ++this.#higherPicks < 8) return highest!;
    this.#higherPicks = 0;
    this.#lastLower = lower.find((priority) => priority > this.#lastLower) ?? lower[0]!;
    return this.#lastLower;
  }
}
