import { deepStrictEqual } from 'node:assert';
import { describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/testing';
import { QueueModel } from '../test/queue-model.js';
import { JobMachine, JobReplay, type JobHistory, type MachineSettlement } from './index.js';

const SEED = Number(process.env['SEED'] ?? 1);
const RUNS = Number(process.env['MODEL_RUNS'] ?? 40);
const STEPS = 400;
const IDS = ['a', 'b', 'ab', 'é', '{x}', '😀', ...Array.from({ length: 14 }, (_, index) => `job-${index}`)];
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

  constructor(readonly random: SimRandom) {}

  get now() {
    return { wallMs: this.nowMs, monotonicMs: this.nowMs };
  }

  pick<T>(...choices: T[]): T {
    return choices[this.random.below(choices.length)]!;
  }

  add() {
    const key = this.pick(undefined, 'k1', 'k2', 'k3');
    const id = this.pick(undefined, this.pick(...IDS), this.pick(...IDS));
    const job = {
      offset: (this.offset += this.pick(1, 1, 2 ** 31)),
      bytes: this.random.below(100),
      timestampMs: this.nowMs,
      key: key === undefined ? null : utf8(key),
      id: id === undefined ? undefined : utf8(id),
      replaces: this.random.below(4) === 0,
      dueAtMs: this.pick(undefined, undefined, this.nowMs + this.pick(-5, 20, 20, 300)),
      priority: this.pick(undefined, undefined, 1, 1, 5),
      kind: this.pick(undefined, undefined, undefined, 'x', 'y'),
      history: id !== undefined && this.random.below(4) === 0 ? this.history() : undefined,
      result: this.pick<Uint8Array | number | undefined>(undefined, this.offset, utf8('result')),
    };
    const isAdded = this.model.add(job, this.nowMs);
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
      leaseMs: this.pick(100, 400),
      kinds: this.pick(undefined, ['x'], ['', 'x', 'y'], ['', 'x', 'y']),
      ignoresKeys: this.random.below(10) === 0,
    };
    const isAvailable = this.machine.hasAvailable(claim.kinds);
    const leases = this.machine.claim(claim, this.now);
    same(isAvailable, leases.length > 0);
    same(
      leases.map(({ offset, id, attempt, crashes, token }) => ({ offset, id, attempt, crashes, token })),
      this.model.claim(claim, this.nowMs),
    );
  }

  token() {
    return this.pick(1, ...this.model.leased.map(({ lease }) => lease!.token));
  }

  settle() {
    const token = this.token();
    const handle = ++this.offset;
    const settlement = this.pick<MachineSettlement>(
      { kind: 'complete', token },
      { kind: 'complete', token, result: handle },
      { kind: 'complete', token, result: utf8('result') },
      { kind: 'fail', token, error: ERROR },
      { kind: 'retry', token, delayMs: this.pick(0, 20), attempt: this.pick(2, 3), error: ERROR },
      { kind: 'retry', token, delayMs: 50, attempt: 4, failures: { count: 3, firstMs: this.nowMs } },
      { kind: 'release', token, hasStarted: this.pick(true, false) },
      { kind: 'release', token, hasStarted: false, delayMs: this.pick(0, 20, 300) },
      { kind: 'expire', token },
    );
    const isApplied = this.model.settle(settlement, this.nowMs);
    if (isApplied && 'result' in settlement && settlement.result === handle) this.handles.add(handle);
    same(this.machine.settle(settlement, this.now), isApplied);
  }

  change() {
    const [id, change] = [this.pick(...IDS), this.pick('cancel', 'runNow', 'retry', 'retry') as 'cancel'];
    same(this.machine.change(id, change, this.now), this.model.change(id, change, this.nowMs));
  }

  advance() {
    const deadlineMs = this.nowMs + this.machine.nextDeadlineInMs(this.now);
    const before = this.model.visible;
    this.nowMs += this.pick(0, 1, 10, 40);
    this.machine.advance(this.now);
    this.model.advance(this.nowMs);
    if (this.nowMs < deadlineMs) same(this.model.visible, before);
  }

  renew() {
    const token = this.token();
    const job = this.model.leased.find(({ lease }) => lease!.token === token);
    if (job !== undefined) job.lease!.untilMs = this.nowMs + job.lease!.leaseMs;
    const expected = { lost: job === undefined ? [token] : [], revoked: job?.state === 'cancelled' ? [token] : [] };
    same(this.machine.renew([token], this.now), expected);
    this.machine.progress(token, '{"rows":7}');
    const [marked, state] = [this.token(), this.pick('waiting', 'waiting', 'running') as 'waiting'];
    same(this.machine.mark(marked, state, this.now), this.model.mark(marked, state, this.nowMs));
  }

  rare() {
    const { machine, model, now, nowMs } = this;
    const [token, id, includesDelayed] = [this.token(), this.pick(...IDS), this.pick(true, false)];
    const operation = this.pick(
      () => same(machine.adopt(token, id), model.adopt(token, id)),
      () => same(machine.adopt(token, id), model.adopt(token, id)),
      () => same(machine.purge({ includesDelayed }, now), model.purge(includesDelayed, nowMs)),
      () => {
        model.retention = { keepFinishedCount: this.pick(1, 5, 100), keepFinishedMs: this.pick(50, 5_000) };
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
        for (const [from, to] of moves) if (this.handles.delete(from)) this.handles.add(to);
      },
    );
    operation();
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
    for (const { lease } of this.model.leased) lease!.untilMs = this.nowMs + lease!.leaseMs;
    same(this.describe(), before);
  }

  describe() {
    const { machine } = this;
    const { jobs } = machine.list({ order: 'oldest', limit: 1_000 });
    const results = jobs.map((job) => ({ ...job, result: String(job.result) }));
    return { results, stats: machine.stats(this.now), size: machine.size, isUntouched: machine.isUntouched };
  }

  compare() {
    const { machine, model } = this;
    const { jobs } = machine.list({ order: 'oldest', limit: 1_000 });
    same(
      jobs.map(({ offset, id, state, starts }) => ({ offset, id, state, starts })),
      model.visible,
    );
    same(machine.stats(this.now).counts, model.counts);
    same(machine.size, model.jobs.length);
    same(new Set(machine.handlesBefore(Infinity)), this.handles);
    const id = this.pick(...IDS);
    same(machine.lookup(id)?.offset, model.visible.find((job) => job.id === id)?.offset);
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
  change: 2,
  advance: 3,
  renew: 1,
  rare: 1,
  flush: 2,
  continueSnapshot: 1,
  restart: 1,
};
const OPERATIONS = Object.entries(WEIGHTS).flatMap(([name, weight]) => Array.from({ length: weight }, () => name));

describe('JobMachine against a model', () => {
  it('decides every operation as the model does, also after a restart from its journal', () => {
    const states = new Set<string>();
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      const run = new Run(new SimRandom(seed));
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
      'postponed',
      'retrying',
      'running with a lease',
      'waiting',
      'waiting with a lease',
    ]);
  });
});
