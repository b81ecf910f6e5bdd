import { deepStrictEqual } from 'node:assert';
import { describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { isFinished, stackOf, stateOf } from '../test/model-job.js';
import { QueueModel } from '../test/queue-model.js';
import { INTERNAL_ID_PREFIX, JOB_LIMITS, JOB_STATES, JobMachine, JobReplay, PURGEABLE_STATES } from './index.js';
import type { JobAdmission, JobHistory, MachineSettlement, TenantChange } from './index.js';

const SEED = Number(process.env['SEED'] ?? 1);
const RUNS = Number(process.env['MODEL_RUNS'] ?? 40);
const STEPS = 400;
const IDS = ['a', 'b', 'ab', 'é', '{x}', '😀', ...Array.from({ length: 14 }, (_, index) => `job-${index}`)];
const INTERNAL_IDS = ['x', 'y', 'z'].map((name) => INTERNAL_ID_PREFIX + name);
const NAMES = ['a', 'a{b}:c', '\uFB01', '😀'];
const PAGE = { limit: 100 };
const ERROR = { code: 'HANDLER_FAILED', text: 'no "route" to ☃' };

/** Applies the same random operations to a machine and to the model, and restarts the machine from its journal. */
class Run {
  readonly model = new QueueModel();
  /** The handles that the machine has been given and has not freed. */
  readonly handles = new Set<number>();
  readonly options = { isJournaled: true, listener: { freed: (handle: number) => this.#freed(handle) } };
  machine = new JobMachine(this.options);
  journal: Uint8Array[] = [];
  snapshot: { readonly steps: Iterator<Uint8Array>; readonly startsAt: number } | undefined;
  nowMs = 1_800_000_000_000;
  offset = 0;
  claims = 0;
  lastToken = 1;

  readonly admissions = new Map<number, JobAdmission>();
  readonly ids: string[];
  /** Some runs have no tenants or sets, and some have so few ids that most records conflict. */
  readonly tenants: (string | undefined)[];
  readonly sets: (string | undefined)[];

  /** A report makes the machine hold the job's handles, so a run compares either reports or the exact handles. */
  constructor(
    readonly random: SimRandom,
    readonly isWatched: boolean,
  ) {
    this.ids = this.pick(IDS, [...IDS, ...INTERNAL_IDS], [...IDS.slice(0, 6), ...INTERNAL_IDS]);
    this.tenants = [undefined, ...this.pick([], NAMES, NAMES)];
    this.sets = [undefined, ...this.pick([], NAMES, NAMES.slice(0, 2))];
  }

  get now() {
    return { wallMs: this.nowMs, monotonicMs: this.nowMs };
  }

  pick<T>(...choices: T[]): T {
    return choices[this.random.below(choices.length)]!;
  }

  /** Corrects a job, which has usually failed and usually is at that offset. */
  correct() {
    const failed = this.model.jobs.filter(({ state }) => state === 'failed');
    const job = this.pick(this.model.find(this.pick(...this.ids)), ...failed);
    this.add({ id: utf8(job?.id ?? 'a'), corrects: (job?.offset ?? 0) + this.pick(0, 0, 0, 1), history: undefined });
  }

  scope() {
    return {
      kind: this.pick(undefined, undefined, '', 'x'),
      tenant: this.pick(undefined, this.pick('', ...NAMES)),
      set: this.pick(undefined, this.pick('', ...NAMES)),
    };
  }

  add(overrides = {}) {
    const key = this.pick(undefined, 'k1', 'k2', 'k3');
    const id = this.pick(undefined, this.pick(...this.ids), this.pick(...this.ids));
    const job = {
      offset: (this.offset += this.pick(1, 1, 2 ** 31)),
      bytes: this.random.below(100),
      timestampMs: this.nowMs,
      key: key === undefined ? null : utf8(key),
      id: id === undefined ? undefined : utf8(id),
      replaces: this.random.below(4) === 0,
      follows: this.random.below(2) === 0,
      maxWaiting: this.pick(undefined, undefined, undefined, this.pick(0, 2, 10)),
      tenant: this.pick(...this.tenants),
      set: this.pick(...this.sets),
      isRedriven: this.random.below(4) === 0,
      dueAtMs: this.pick(undefined, undefined, this.nowMs + this.pick(-5, 20, 20, 300)),
      expiresAtMs: this.pick(undefined, undefined, this.nowMs + this.pick(0, 20, 300)),
      priority: this.pick(undefined, undefined, 1, 1, 5),
      kind: this.pick(undefined, undefined, undefined, 'x', 'y'),
      history: id !== undefined && this.random.below(4) === 0 ? this.history() : undefined,
      result: this.pick<Uint8Array | number | undefined>(undefined, this.offset, utf8('result')),
      maxAttempts: id === undefined ? undefined : this.pick(undefined, 7),
      ...overrides,
    };
    const admission = this.model.add(job, this.nowMs);
    this.admissions.set(job.offset, admission === 'cancelled' ? 'taken' : admission);
    const isAdded = admission === 'added' || admission === 'cancelled';
    if (isAdded) this.handles.add(job.offset);
    same(this.machine.add(job, this.now), isAdded);
  }

  history(): JobHistory {
    return {
      state: this.pick(undefined, 'completed', 'failed', 'cancelled'),
      enqueuedAtMs: this.nowMs - this.pick(0, 10, 1_000),
      starts: this.pick(undefined, 2),
      finishedAtMs: this.nowMs + this.pick(-10_000, -30, 0, 500),
      progress: this.pick(undefined, '1'),
      error: this.pick(undefined, ERROR),
    };
  }

  claim() {
    const claim = {
      worker: this.pick('w1', 'w2'),
      number: ++this.claims,
      count: this.pick(1, 2, 6),
      bytes: this.pick(60, 1_000),
      perKeyMax: this.pick(1, 3),
      leaseMs: this.pick(10, 100, 400),
      kinds: this.pick(undefined, ['x'], ['', 'x', 'y'], ['', 'x', 'y']),
      ignoresKeys: this.random.below(10) === 0,
      takesInternal: this.pick(true, false),
    };
    const isAvailable = this.machine.hasAvailable(claim.kinds, claim.takesInternal);
    const leases = this.machine.claim(claim, this.now);
    same(isAvailable, leases.length > 0);
    same(
      leases.map(({ offset, id, attempt, crashes, starts, checkpoint, token }) => ({
        starts,
        offset,
        id,
        attempt,
        crashes,
        checkpoint,
        token,
      })),
      this.model.claim(claim, this.nowMs),
    );
  }

  token() {
    const leases = this.model.jobs.flatMap(({ lease, expired }) => (lease ? [lease, ...expired] : expired));
    this.lastToken = this.pick(this.lastToken, ...leases.map(({ token }) => token));
    return this.lastToken;
  }

  settle() {
    const token = this.token();
    const handle = ++this.offset;
    const details = this.pick({}, { stack: handle, maxAttempts: 3 }, { stack: 'at ☃' });
    const settlement = this.pick<MachineSettlement>(
      { kind: 'complete', token },
      { kind: 'complete', token, result: handle },
      { kind: 'complete', token, result: utf8('result') },
      { kind: 'fail', token, error: this.pick(ERROR, { code: 'EXPIRED', text: '' }), ...details },
      { kind: 'retry', token, delayMs: this.pick(0, 20), attempt: this.pick(2, 3), error: ERROR, ...details },
      { kind: 'retry', token, delayMs: 50, attempt: 4, failures: { count: 3, firstMs: this.nowMs } },
      { kind: 'retry', token, delayMs: 20, attempt: 2, hasStarted: false },
      { kind: 'release', token, hasStarted: this.pick(true, false) },
      { kind: 'release', token, hasStarted: false, delayMs: this.pick(0, 20, 300) },
      { kind: 'expire', token },
      { kind: 'repeat', token, dueAtMs: this.nowMs + this.pick(-5, 20) },
    );
    const isApplied = this.model.settle(settlement, this.nowMs);
    if (settlement.kind !== 'expire') same(this.machine.acceptsOutcome(token), isApplied);
    if (isApplied && 'result' in settlement && settlement.result === handle) this.handles.add(handle);
    same(this.machine.settle(settlement, this.now), isApplied);
  }

  change() {
    const [id, change] = [this.pick(...this.ids), this.pick('cancel', 'runNow', 'retry', 'remove') as 'cancel'];
    const at = this.pick(undefined, undefined, this.pick(this.model.find(id)?.offset, 1));
    same(this.machine.change(id, change, this.now, at), this.model.change(id, change, this.nowMs, at));
  }

  advance() {
    const deadlineMs = this.nowMs + this.machine.nextDeadlineInMs(this.now);
    const observe = () => [this.model.visible, this.model.sets.list(), this.machine.hasAvailable(['', 'x', 'y'])];
    const before = observe();
    this.nowMs += this.random.below(40) === 0 ? JOB_LIMITS.idleSetMs : this.pick(0, 1, 10, 40);
    this.machine.advance(this.now);
    this.model.advance(this.nowMs);
    if (this.nowMs < deadlineMs) same(observe(), before);
  }

  renew() {
    const token = this.token();
    const job = this.model.holderOf(token, this.nowMs);
    if (job !== undefined) job.lease!.untilMs = Math.max(job.lease!.untilMs, this.nowMs + job.lease!.leaseMs);
    const expected = { lost: job === undefined ? [token] : [], revoked: job?.state === 'cancelled' ? [token] : [] };
    same(this.machine.renew([token], this.now), expected);
    this.machine.progress(token, '{"rows":7}');
    const [marked, state] = [this.token(), this.pick('waiting', 'waiting', 'running') as 'waiting'];
    same(this.machine.mark(marked, state, this.now), this.model.mark(marked, state, this.nowMs));
  }

  write() {
    const token = this.token();
    const holder = this.model.holderOf(token, this.nowMs);
    const job = holder && !isFinished(holder) ? holder : undefined;
    const checkpoint = String(this.random.below(3));
    same(this.machine.checkpoint(token, checkpoint), job !== undefined);
    if (job !== undefined && job.checkpoint !== checkpoint) Object.assign(job, { checkpoint, crashes: 0 });
    const repeated = Math.min(this.pick(0, 0, 1, 2), job?.lease!.emitted ?? 0);
    const items = [1, 2].map((bytes) => ({
      bytes,
      value: this.pick<number | Uint8Array>(++this.offset, new Uint8Array(bytes)),
    }));
    const admission = job === undefined ? 'lost' : job.id === undefined ? 'untracked' : 'stored';
    const kept = admission === 'stored' ? items.slice(repeated) : [];
    same(this.machine.emit(token, (job?.lease!.emitted ?? 0) - repeated, items), { admission, keptCount: kept.length });
    for (const { bytes, value } of kept) {
      job!.outputs.push({ attempt: job!.starts, bytes });
      job!.lease!.emitted += 1;
      if (typeof value === 'number') this.handles.add(value);
    }
  }

  configure() {
    const { machine, model, now, nowMs } = this;
    const [name, rate] = [this.pick(...NAMES), { count: this.pick(1, 3), perMs: 200 }];
    const change = this.pick<TenantChange>(
      { weight: this.pick(null, 2, 7) },
      { concurrency: this.pick(null, 1, 2) },
      { rate: this.pick(null, rate) },
      { isPaused: this.pick(true, false, false) },
      { holdMs: this.pick(null, 0, 10, 100) },
    );
    same(machine.changeTenant(name, change, now), true);
    model.tenants.change(name, change, nowMs);
    if (this.random.below(4) > 0) return;
    const defaults = { concurrency: this.pick(undefined, 2), rate: this.pick(undefined, rate) };
    machine.setTenantDefaults(defaults, now);
    model.tenants.setDefaults(defaults);
  }

  rare() {
    const { machine, model, now, nowMs } = this;
    const [token, id] = [this.token(), this.pick(...this.ids)];
    const states = PURGEABLE_STATES.filter(() => this.pick(true, false));
    const purge = { states, tenant: this.pick(undefined, '', ...this.tenants) };
    const cleaning = {
      state: this.pick('completed', 'failed', 'cancelled') as 'failed',
      olderThanMs: this.pick(0, 30),
      ...this.scope(),
    };
    const set = this.pick(...NAMES);
    const operation = this.pick(
      () => same(machine.clean(cleaning, now), model.clean(cleaning, nowMs)),
      () => same(machine.cancelSet(set, now), model.cancelSet(set, nowMs)),
      () => same(machine.adopt(token, id), model.adopt(token, id, nowMs)),
      () => same(machine.adopt(token, id), model.adopt(token, id, nowMs)),
      () => same(machine.purge(purge, now), model.purge(purge, nowMs)),
      () => {
        const failed = this.pick(undefined, { keepCount: this.pick(0, 2, Infinity), keepMs: this.pick(20, Infinity) });
        model.retention = {
          keepFinishedCount: this.pick(0, 1, 5, 100),
          keepFinishedMs: this.pick(50, 5_000),
          failed,
          keepsPayloads: this.pick(true, false),
        };
        machine.setRetention(model.retention);
      },
      () => {
        machine.expireLeases((worker, isKeyed) => worker === 'w1' && !isKeyed, now);
        model.expire(({ lease, key }) => lease!.worker === 'w1' && key === undefined, nowMs);
      },
      () => {
        machine.undoClaim('w2', this.claims, now);
        for (const { lease } of model.leased.filter((job) => job.lease!.worker === 'w2')) {
          if (lease!.claim === this.claims)
            model.settle({ kind: 'release', token: lease!.token, hasStarted: false }, nowMs);
        }
      },
      () => {
        const moves = new Map(machine.handlesBefore(this.offset - 10).map((handle) => [handle, ++this.offset]));
        machine.relocate(moves);
        for (const job of model.jobs) if (typeof job.stack === 'number') job.stack = moves.get(job.stack) ?? job.stack;
        for (const [from, to] of moves) if (this.handles.delete(from)) this.handles.add(to);
      },
    );
    operation();
  }

  query() {
    const [scope, states] = [this.scope(), JOB_STATES.filter(() => this.pick(true, false))];
    same(this.machine.counts(scope), this.model.counts(scope));
    same(
      this.machine.list({ order: 'oldest', limit: 1_000, states }).jobs.map(({ offset }) => offset),
      this.model.visible.filter(({ state }) => states.includes(state)).map(({ offset }) => offset),
    );
  }

  flush() {
    this.journal.push(...this.machine.takeChanges());
  }

  continueSnapshot() {
    this.snapshot ??= { steps: this.machine.snapshot(), startsAt: this.journal.length };
    const step = this.snapshot.steps.next();
    if (step.done !== true) return void this.journal.push(step.value);
    this.journal = this.journal.slice(this.snapshot.startsAt);
    this.snapshot = undefined;
  }

  restart() {
    this.flush();
    const before = this.describe();
    const replay = new JobReplay({ ...this.options, seed: this.random.below(1_000) });
    for (const entry of this.journal) replay.apply(entry);
    this.machine = replay.finish(this.now);
    this.snapshot = undefined;
    for (const { lease, minLeaseMs } of this.model.leased)
      lease!.untilMs = this.nowMs + Math.max(lease!.leaseMs, minLeaseMs);
    for (const job of this.model.jobs) job.overtakes = 0;
    this.model.tenants.restart();
    same(this.describe(), before);
    for (const [offset, admission] of this.admissions) same(this.machine.admission(offset), admission);
  }

  describe() {
    const { machine } = this;
    const { jobs } = machine.list({ order: 'oldest', limit: 1_000 });
    const results = jobs.map((job) => ({ ...job, result: String(job.result) }));
    // The first tenant depends on passes and rates, which a replay resets.
    const oldestWaitingMs = this.tenants.length > 1 ? 0 : machine.stats(this.now).oldestWaitingMs;
    return {
      results,
      counts: machine.stats(this.now).counts,
      oldestWaitingMs,
      size: machine.size,
      isUntouched: machine.isUntouched,
    };
  }

  compare() {
    const { machine, model } = this;
    const { jobs } = machine.list({ order: 'oldest', limit: 1_000 });
    same(
      jobs.map(({ offset, id, state, starts, maxAttempts, retryAtMs, stack, payload }) => {
        return { offset, id, state, starts, maxAttempts, retryAtMs, stack, hasPayload: payload !== undefined };
      }),
      model.visible,
    );
    same(machine.stats(this.now).counts, model.counts());
    same(machine.size, model.jobs.length);
    const needed = new Set([...this.handles, ...model.jobs.map(stackOf).filter((stack) => typeof stack === 'number')]);
    same(new Set(machine.handlesBefore(Infinity).filter((handle) => !this.isWatched || needed.has(handle))), needed);
    const id = this.pick(...this.ids);
    const [report, job] = this.isWatched ? [machine.report(id), model.find(id)] : [];
    same(
      report && [report.job.offset, report.job.state, report.outputs.map(({ attempt, bytes }) => ({ attempt, bytes }))],
      job && [job.offset, stateOf(job), job.outputs],
    );
    same(machine.listTenants(PAGE).items, model.tenants.list(this.nowMs));
    same(machine.listSets(PAGE).items, model.sets.list());
  }

  #freed(handle: number) {
    same(this.handles.delete(handle), true);
  }
}

/** Node's comparison, because Jest's would take most of the test's time. */
function same(actual: unknown, expected: unknown) {
  deepStrictEqual(actual, expected);
}

const WEIGHTS = {
  add: 8,
  claim: 4,
  settle: 8,
  change: 3,
  correct: 1,
  query: 1,
  advance: 3,
  renew: 1,
  write: 2,
  configure: 1,
  rare: 2,
  flush: 2,
  continueSnapshot: 1,
  restart: 1,
};
const OPERATIONS = Object.entries(WEIGHTS).flatMap(([name, weight]) => Array.from({ length: weight }, () => name));

describe('JobMachine against a model', () => {
  it('decides every operation as the model does, also after a restart from its journal', () => {
    const states = new Set<string>();
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      const run = new Run(new SimRandom(seed), seed % 2 === 0);
      for (let step = 0; step < STEPS; step++) {
        const operation = run.pick(...OPERATIONS) as keyof typeof WEIGHTS;
        try {
          run[operation]();
          run.compare();
        } catch (cause) {
          throw new Error(`SEED=${seed}, step ${step}, ${operation}: ${String(cause)}`, { cause });
        }
        for (const { state, lease } of run.model.jobs)
          states.add(lease === undefined ? state : `${state} with a lease`);
      }
    }
    expect([...states].sort()).toEqual([
      'cancelled',
      'cancelled with a lease',
      'completed',
      'delayed',
      'failed',
      'parked',
      'postponed',
      'retrying',
      'running with a lease',
      'waiting',
      'waiting with a lease',
    ]);
  });
});
