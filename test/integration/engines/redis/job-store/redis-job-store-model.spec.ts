import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import type { LeaseReference, StoredJob } from '@trunkline/bus/engine';
import { redis } from '@trunkline/engine-redis';
import {
  INTERNAL_ID_PREFIX,
  JOB_HEADER,
  JOB_LIMITS,
  JOB_STATES,
  JobMachine,
  type MachineJob,
  PURGEABLE_STATES,
  jobOptionsOf,
} from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import { type RedisServer, describeUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { clearCache } from '../../redis-fixture.js';
import { SETS, TENANTS, featureOperations, removeSettings } from './redis-job-model-features.js';
import { repairOperations } from './redis-job-model-repairs.js';
import { ignoreOutages, seedsToRun } from './redis-job-model-setup.js';

// Runs the same random operations on the Redis scripts and on JobMachine, and compares every result.
// SEEDS sets the number of runs, and SEED the first one. Runs with an even seed start to use tenants, sets and the other
// features after PLAIN_STEPS.

const STEPS = 600;
const START_MS = 1_800_000_000_000;
const PLAIN_STEPS = 60;
const INTERNAL_IDS = ['schedule:a', 'schedule:b', 'seal:1', 'seal:2', ''].map((id) => INTERNAL_ID_PREFIX + id);
const IDS = ['a', 'a\0', 'ab', 'b:c', '{tag}', 'é', '日本', '😀', '1e+8', '100000000', ' ', '(n', 'x'.repeat(1_024)];
const KINDS = ['', 'mail', 'mail\0', '{é}', 'k'.repeat(256)];
const KEYS = ['', 'ada', 'bob', '{x}', `${'long'.repeat(20)}1`, `${'long'.repeat(20)}2`];
const HISTORY_FIELDS = ['state', 'enqueuedAtMs', 'starts', 'finishedAtMs', 'progress', 'error', 'failedAttempts'];
const ABORTED = AbortSignal.abort();

type AnyJob = StoredJob | MachineJob;

async function compareRun(server: RedisServer, seed: number, cleanups: (() => Promise<void>)[], hasRepairs = false) {
  const random = new SeededRandom(seed);
  const below = (bound: number) => random.below(Math.max(1, bound));
  const chance = (share: number) => random.chance(100 * share);
  const oneOf = <T>(values: readonly T[]): T => values[below(values.length)]!;
  let hasFeatures = false;
  const featureShares = { tenant: oneOf([0, 0.5, 0.95]), set: oneOf([0.1, 0.7]) };
  const leasedIds: string[] = [];
  const anyId = () => {
    if (hasFeatures && chance(0.4)) return oneOf(chance(0.3) ? INTERNAL_IDS : ['a', ...leasedIds.slice(-6)]);
    return oneOf([oneOf(IDS), `id-${below(30)}`, `new-${values.length - below(100)}`]);
  };
  const usualShares = {
    due: 0.25,
    id: oneOf([0.3, 0.9]),
    key: oneOf([0, 0.5, 0.9]),
    kind: oneOf([0, 0.5]),
    priority: oneOf([0, 0.7]),
  };

  const keyCount = oneOf([20, 200, 5_000]);
  const expiryShare = oneOf([0.1, 0.1, 0.6]);
  const uniformShare = oneOf([0.1, 0.9]);

  let timeMs = START_MS;
  const now = () => ({ wallMs: timeMs, monotonicMs: timeMs });
  const engine = redis({
    url: server.url,
    durability: 'none',
    jobStore: true,
    jobTimeMs: () => timeMs,
    graceMs: 40_000,
    defaultLeaseMs: 40_000,
  });
  cleanups.push(() => engine.close());
  await engine.start();
  const channel = `${hasRepairs ? 'repairs' : 'model'}-${seed}`;
  const queue = (await engine.capabilities.jobs!.open({ channel, isWork: true }))!;
  const revoked = { store: [] as number[], model: [] as number[] };
  const machine = new JobMachine({ listener: { revoked: (_, token) => revoked.model.push(token) } });
  const failed = seed % 3 === 0 ? undefined : { keepMs: 5_000, keepCount: 20 };
  const retention = { failed, keepFinishedMs: oneOf([5_000, 1e9]), keepFinishedCount: oneOf([0, 3, 20, 1_000]) };
  machine.setRetention(retention);
  const worker = await queue.join({ retention, onRevoked: (_, token) => revoked.store.push(token) });
  const { leaseMs } = worker;
  ignoreOutages(server, channel);

  const values: string[] = [];
  const tokens: number[] = [];
  let claims = 0;
  /** Tokens that were held when the time last jumped, so most of them have expired. */
  let lateTokens: number[] = [];
  const lease = () => ({
    partition: 0,
    token: (chance(0.9) && oneOf(chance(0.3) ? lateTokens : tokens.slice(-8))) || 7,
  });
  /** For an invalid call, which never reaches Redis. The machine revives its lease before it rejects it. */
  const revive = async (held: LeaseReference) => {
    await worker.renew([held]);
    machine.renew([held.token], now());
  };
  const error = () => ({ code: oneOf(['EXPIRED', 'C'.repeat(99)]), text: oneOf(['', 'née {x}', 'é'.repeat(600)]) });
  const text = (bytes: unknown) => (bytes instanceof Uint8Array ? fromUtf8(bytes) : undefined);
  const info = (job: AnyJob) => ({
    ...job,
    payload: undefined,
    record: undefined,
    stack: undefined,
    result: text(job.result),
  });
  const listed = (page: { jobs: readonly AnyJob[] }) => ({
    ...page,
    jobs: page.jobs.map((job) => ({ ...info(job), result: undefined })),
  });

  /** Uniform messages are stored together, as spans. */
  const message = (uniform?: Record<string, number>) => {
    const shares = { ...usualShares, ...uniform };
    const headers = new Map<string, Uint8Array>();
    const set = (name: string, share: number, value: unknown) =>
      chance(share) && headers.set(name, utf8(String(value)));
    set(
      JOB_HEADER.id,
      shares.id,
      chance(0.03) ? oneOf(['', 'y'.repeat(1_025)]) : uniform && chance(0.8) ? `new-${values.length}` : anyId(),
    );
    set(JOB_HEADER.ifExists, 0.3, oneOf(['replace', 'replace', 'other']));
    set(JOB_HEADER.redrives, 0.05, '');
    set(
      JOB_HEADER.dueAt,
      shares.due,
      chance(0.1) ? oneOf(['1e3', '-5', '9'.repeat(16)]) : timeMs + 1_000 * (below(9) - 2),
    );
    set(JOB_HEADER.priority, shares.priority, oneOf([1, 1, 2, 5, 16, 17, 0, '0x2']));
    set(JOB_HEADER.kind, shares.kind, oneOf([...KINDS, 'k'.repeat(257)]));
    if (hasRepairs) set(JOB_HEADER.awaited, 0.8, 'copy');
    if (hasFeatures) {
      set(JOB_HEADER.ifExists, 0.4, 'after');
      set(JOB_HEADER.tenant, uniform ? 0.02 : featureShares.tenant, oneOf([...TENANTS, '', 't'.repeat(257)]));
      set(JOB_HEADER.set, uniform ? uniform['set']! : featureShares.set, uniform ? SETS[0] : oneOf([...SETS, '']));
      set(JOB_HEADER.expiresAt, uniform ? 0.02 : 0.3, oneOf([0, 'soon', timeMs, timeMs + 1_000, timeMs + 5_000]));
      set(JOB_HEADER.maxWaiting, uniform ? 0 : 0.1, oneOf([0, 2, 10, 50, 'many']));
    }
    const value = utf8(`${values.length} ${'v'.repeat(below(20))}`);
    values.push(fromUtf8(value));
    return {
      channel,
      value,
      headers,
      ...(chance(shares.key) && { key: utf8(uniform && chance(0.9) ? `key-${below(keyCount)}` : oneOf(KEYS)) }),
    };
  };
  const result = () => utf8(chance(0.1) ? 'r'.repeat(257) : oneOf(['', `résultat ${below(100)}`]));
  const completion = () => ({ kind: 'complete', result: chance(0.7) ? result() : undefined }) as const;
  const settlement = () =>
    oneOf([
      completion(),
      { kind: 'fail', error: error() },
      { kind: 'retry', delayMs: 1_000 * below(4), attempt: 1 + below(5), hasStarted: chance(0.5) },
      { kind: 'retry', delayMs: below(1_000), attempt: 2, failures: { count: 0, firstMs: timeMs } },
      { kind: 'retry', delayMs: below(2_000), attempt: 2, failures: { count: 1, firstMs: timeMs }, error: error() },
      { kind: 'release', hasStarted: chance(0.5) },
      { kind: 'release', hasStarted: chance(0.5), delayMs: chance(0.5) ? 20 : 2_000 },
      { kind: 'expire' },
      { kind: 'repeat', dueAtMs: timeMs + 1_000 * (below(4) - 1) },
    ] as const);

  const attempt = (_: unknown, index: number) => ({ attempt: index, startedAtMs: 1.5, failedAtMs: 2, error: error() });
  const hasFinishedJobs = () => {
    const { counts } = machine.stats(now());
    return counts.completed + counts.failed + counts.cancelled > 0;
  };
  const history = () => ({
    state: oneOf([undefined, undefined, 'completed', 'failed', 'cancelled']),
    enqueuedAtMs: timeMs - oneOf([0, 0.5, 1_000, 100_000]),
    starts: oneOf([undefined, 0, 2]),
    startedAtMs: oneOf([undefined, timeMs - 7]),
    // Finished jobs must be imported in the order of their times.
    finishedAtMs: oneOf(hasFinishedJobs() ? [timeMs, timeMs + 500] : [undefined, timeMs - 4_000]),
    progress: oneOf([undefined, '', '"\\ud83d"', '😀'.repeat(512), '😀'.repeat(513)]),
    error: oneOf([undefined, error()]),
    failedAttempts: oneOf([undefined, Array.from({ length: below(13) }, attempt)]),
    ...(hasRepairs && { stack: oneOf(['', 'at é', 's'.repeat(4_001), 7]), maxAttempts: oneOf([undefined, 0, 5, 999]) }),
    ...(chance(0.15) && { [oneOf(HISTORY_FIELDS)]: oneOf([null, false, -1, 0.5, 1e15, 'running', [1], { a: 1 }]) }),
  });

  /** Each returns the store's result and the model's. */
  const operations: Record<string, (id?: string) => Promise<readonly [unknown, unknown]>> = {
    async publish() {
      const uniform = chance(uniformShare)
        ? { id: below(2), key: below(2), set: below(2), kind: 0, priority: 0.02, due: 0 }
        : undefined;
      const messages = Array.from({ length: 1 + below(chance(0.1) ? 80 : uniform ? 12 : 4) }, () => message(uniform));
      // The machine applies the retention after each job that arrives cancelled, and Redis after the batch.
      const isCancelled = ({ headers }: (typeof messages)[0]) =>
        machine.set(jobOptionsOf(headers).set ?? '')?.isCancelled;
      const cancelledAt = retention.keepFinishedCount < 1_000 ? messages.findIndex(isCancelled) : -1;
      if (cancelledAt >= 0) values.length -= messages.splice(cancelledAt + 1).length;
      const admissions: string[] = [];
      await engine.publish(messages.map((each) => ({ ...each, onAdmission: (value) => admissions.push(value) })));
      const expected = messages.map(({ key = null, value, headers }) => {
        const [offset, bytes] = [machine.nextOffset, value.length + (key?.length ?? 0)];
        machine.add({ ...jobOptionsOf(headers), offset, bytes, timestampMs: timeMs, key }, now());
        return machine.admission(offset);
      });
      return [admissions, expected];
    },
    async import() {
      const record = message({ id: 0.95 });
      const value = chance(0.3) ? result() : record.value;
      values[values.length - 1] = fromUtf8(value);
      record.headers.set(JOB_HEADER.history, utf8(JSON.stringify(history())));
      await engine.publish([{ ...record, value }]);
      const { key = null, headers } = record;
      const job = { offset: machine.nextOffset, bytes: value.length + (key?.length ?? 0), timestampMs: timeMs, key };
      machine.add({ ...jobOptionsOf(headers), ...job, result: value.length > 0 ? value : undefined }, now());
      return await operations['lookup']!(fromUtf8(headers.get(JOB_HEADER.id) ?? utf8('a')));
    },
    async claim() {
      const demand = {
        count: below(chance(0.2) ? 100 : 8),
        bytes: oneOf([30, 1e6, 1e6]),
        perKeyMax: oneOf([1, 3, 100]),
        kinds: chance(0.3) ? undefined : KINDS.filter(() => chance(0.7)),
        ignoresKeys: chance(0.1),
        takesInternal: chance(0.7),
      };
      const { jobs } = await worker.claim(demand, ABORTED);
      tokens.push(...jobs.map(({ token }) => token));
      leasedIds.push(...jobs.flatMap(({ id }) => id ?? []));
      const leases = machine.claim({ ...demand, worker: 'w', number: ++claims, leaseMs }, now());
      return [
        jobs.map(({ record, ...job }) => ({ ...job, offset: record.offset, value: text(record.value) })),
        leases.map(({ payload, bytes: _bytes, ...job }) => ({ ...job, value: values[payload] })),
      ];
    },
    async settle() {
      const leases = chance(0.3) ? tokens.splice(0).map((token) => ({ partition: 0, token })) : [lease(), lease()];
      const completing = oneOf([0, 0.9]);
      const settlements = leases.map((each) => ({ ...each, ...(chance(completing) ? completion() : settlement()) }));
      const settling = worker.settle(settlements);
      for (const each of settlements) machine.settle(each, now());
      machine.advance(now());
      // A claim of the same tick shares the script.
      const [claimed] = await Promise.all([seed % 3 === 1 && operations['claim']!(), settling]);
      return claimed || [undefined, undefined];
    },
    async renew() {
      const leases = [lease(), lease(), lease()];
      const tokensOf = (some: readonly { token: number }[]) => some.map(({ token }) => token);
      const renewal = await worker.renew(leases);
      return [
        {
          lost: tokensOf(renewal.lost),
          revoked: tokensOf(renewal.revoked),
          blocking: tokensOf(renewal.blocking ?? []),
        },
        {
          ...machine.renew(tokensOf(leases), now()),
          blocking: tokensOf(leases).filter((token) => machine.hasSuccessor(token)),
        },
      ];
    },
    async progress() {
      const [held, json] = [lease(), JSON.stringify('é'.repeat(oneOf([3, 1_022, 1_023])))];
      return [await worker.progress(held, json), machine.progress(held.token, json)];
    },
    async mark() {
      const [held, state] = [lease(), oneOf(['waiting', 'waiting', 'running'] as const)];
      return [await worker.mark(held, state), machine.mark(held.token, state, now())];
    },
    async adopt() {
      const [held, id] = [lease(), anyId()];
      if (id.startsWith(INTERNAL_ID_PREFIX)) await revive(held);
      return [await worker.adopt(held, id), machine.adopt(held.token, id)];
    },
    async change() {
      const [id, change] = [anyId(), oneOf(['cancel', 'runNow', 'retry'] as const)];
      return [await queue.change(id, change), machine.change(id, change, now())];
    },
    async purge() {
      const tenant = hasFeatures && chance(0.7) ? oneOf([...TENANTS, '']) : undefined;
      const share = hasRepairs ? 0.5 : 1;
      const purge = { states: PURGEABLE_STATES.filter((state) => chance(state === 'delayed' ? 0.5 : share)), tenant };
      return [await queue.purge(purge), machine.purge(purge, now())];
    },
    async clean() {
      const cleaning = { state: oneOf(['completed', 'failed', 'cancelled'] as const), olderThanMs: oneOf([0, 1_000]) };
      return [await queue.clean(cleaning), machine.clean(cleaning, now())];
    },
    async lookup(id = anyId()) {
      const [job, expected] = [await queue.lookup(id, { withRecord: true }), machine.lookup(id)];
      return [
        job && { ...info(job), stack: job.stack, value: text(job.record?.value) },
        expected && { ...info(expected), stack: expected.stack, value: values[expected.payload ?? -1] },
      ];
    },
    async record() {
      const offset = below(values.length + 1);
      return [text((await queue.record(offset))?.value), values[machine.at(offset)?.payload ?? -1]];
    },
    async list() {
      const order = oneOf(['id', 'oldest', 'newest'] as const);
      const query = {
        order,
        limit: oneOf([1, 5, 1_000]),
        state: chance(0.5) ? oneOf(JOB_STATES) : undefined,
        kind: chance(0.2) ? oneOf(KINDS) : undefined,
        tenant: chance(0.15) ? oneOf([...TENANTS, '']) : undefined,
        set: chance(0.15) ? oneOf([...SETS, '']) : undefined,
        prefix: order === 'id' && chance(0.3) ? oneOf(['a', 'id-1', '', INTERNAL_ID_PREFIX]) : undefined,
        after: chance(0.5) ? undefined : order === 'id' ? anyId() : below(values.length),
      };
      return [listed(await queue.list(query)), listed(machine.list(query))];
    },
    async time() {
      const jumps = chance(expiryShare);
      if (jumps) lateTokens = [...lateTokens.slice(-4), ...tokens.splice(chance(0.5) ? -8 : -2)];
      timeMs += jumps ? leaseMs - oneOf([0, 1, 1_000]) : oneOf([1, 500, 1_000, 3_000]);
      return await operations['stats']!();
    },
    async stats() {
      machine.advance(now());
      const { counts, oldestWaitingMs, internalWaiting } = await queue.stats();
      const expected = machine.stats(now());
      return [{ counts, oldestWaitingMs, internalWaiting }, expected];
    },
  };
  const weights = {
    publish: 8,
    import: 4,
    claim: 10,
    settle: 10,
    change: 5,
    lookup: 4,
    list: 4,
    time: 4,
    stats: 2,
    renew: 2,
    mark: 4,
    changeTenant: 3,
    tenants: 2,
    sets: 3,
    emit: 3,
    watch: 3,
    updates: 3,
    failWithDetails: 8,
    correct: 4,
    changeFinished: 3,
    endBackoff: 2,
    query: 4,
  };
  const weighted = (some: object) =>
    Object.keys(some).flatMap((name) => Array<string>(Reflect.get(weights, name) ?? 1).fill(name));
  const context = { queue, worker, machine, now, below, chance, oneOf, anyId, lease, revive, info };
  const publish = engine.publish.bind(engine);
  if (hasRepairs) Object.assign(operations, repairOperations({ ...context, message, publish }, retention));
  const names = weighted(operations);
  for (let step = 0; step < STEPS; step++) {
    if (step === PLAIN_STEPS && seed % 2 === 0) {
      hasFeatures = true;
      const features = featureOperations(context, retention);
      names.push(...weighted(features));
      Object.assign(operations, features);
    }
    if (seed % 4 >= 2 && step % 23 === 0) clearCache(server);
    // A step may leave work that is due immediately, and the store's own timer may notice that at any moment.
    const chosen = oneOf(names);
    for (const name of hasFeatures || hasRepairs || chosen === 'settle' ? [chosen, 'stats'] : [chosen]) {
      const [result, expected] = await operations[name]!();
      expect({ step, chosen, result }).toEqual({ step, chosen, result: expected });
    }
  }

  // Once every job has ended and is forgotten, nothing of it may be left in Redis.
  timeMs += leaseMs + 2 * (timeMs - START_MS);
  await queue.purge({ states: ['delayed', 'waiting', 'retrying'] });
  for (const id of INTERNAL_IDS) await queue.change(id, 'cancel');
  if (hasFeatures) await removeSettings(queue);
  timeMs += retention.keepFinishedMs + JOB_LIMITS.idleSetMs;
  await queue.stats();
  await worker.close();
  const left = (command: string, key: string) => Number(server.cli(command, `tl:{${channel}/0}:jobs:${key}`));
  // It lists the workers that left during a lease, until another one finds them absent.
  if (hasFeatures || hasRepairs) server.cli('hdel', `tl:{${channel}/0}:jobs:records`, 'L');
  expect({ records: left('hlen', 'records'), index: left('zcard', 'index') }).toEqual({ records: 1, index: 1 });
  expect(server.cli('keys', `tl:{${channel}/0}:jobs:output:*`).trim()).toBe('');
  expect(revoked.store).toEqual(revoked.model);
}

describeUnless(whyLeftOut('redis-server'), 'the job store on Redis', () => {
  let server: RedisServer;
  const cleanups: (() => Promise<void>)[] = [];
  beforeAll(async () => void (server = await startRedis('--appendonly', 'no')));
  afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));
  afterAll(() => server.close());

  // Few seeds claim a tenant's job in the script of a settlement, as 22 does, or repeat internal jobs at one due time, as 108 does.
  it.each([...seedsToRun(8), 22, 108])('behaves like JobMachine with seed %d', (seed) =>
    compareRun(server, seed, cleanups),
  );
  it.each(seedsToRun(4))('repairs jobs like JobMachine with seed %d', (seed) =>
    compareRun(server, seed, cleanups, true),
  );
});
