import { expect, it } from '@jest/globals';
import type { StoredJob } from '@trunkline/bus/engine';
import { INTERNAL_ID_PREFIX, JobMachine, type MachineJob, jobOptionsOf } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { ignoreOutages, seedsToRun } from './redis-job-model-setup.js';
import { CHANNEL, NOW, fixture, job, openQueue } from './redis-job-store-fixture.js';

// Like redis-job-store-model.spec.ts, but on a queue of at most four jobs whose leases keep expiring. In a large queue,
// random operations seldom meet at one job, key, set or limit.

const STEPS = 1_500;
const STEPS_PER_SET = 40;
const RETENTION = { keepFinishedMs: 1e15, keepFinishedCount: 4 };
const OUTCOMES = [
  { kind: 'complete' },
  { kind: 'fail', error: { code: 'EXPIRED', text: '' } },
  { kind: 'retry', delayMs: 1_000, attempt: 2 },
  { kind: 'release', hasStarted: true },
  { kind: 'release', hasStarted: false },
  { kind: 'release', hasStarted: false, delayMs: 1_000 },
  { kind: 'repeat', dueAtMs: 1 },
  { kind: 'expire' },
] as const;

async function compareRun(seed: number, claimsWithSettling = false) {
  const random = new SeededRandom(seed);
  const oneOf = <T>(values: readonly T[]): T => values[random.below(values.length)]!;
  let timeMs = 1_800_000_000_000;
  const now = () => ({ wallMs: timeMs, monotonicMs: timeMs });
  const server = await fixture.server('--appendonly', 'no');
  const { engine, queue, join } = await openQueue(server, { jobTimeMs: () => timeMs });
  const worker = await join({ retention: RETENTION });
  ignoreOutages(server, CHANNEL);
  const machine = new JobMachine({});
  machine.setRetention(RETENTION);
  const [hasFeatures, hasPriorities] = [seed % 2 === 0, seed % 4 === 0 || seed % 4 === 3];
  if (hasFeatures) {
    const limits = { concurrency: 1, ...(seed % 4 === 2 && { rate: { count: 1, perMs: 1_000 } }) };
    await queue.tenants.setDefaults(limits);
    machine.setTenantDefaults(limits, now());
  }

  let step = 0;
  let claims = 0;
  const tokens = [7];
  const lease = () => ({ partition: 0, token: oneOf(tokens.slice(-oneOf([2, 4, 8]))) });
  const anyId = () => oneOf(hasFeatures ? ['a', 'a', 'b'] : ['a', 'b', 'c', 'd']);
  const currentSet = () => `set ${Math.floor(step / STEPS_PER_SET)}`;
  const agree = (result: unknown, expected: unknown) => expect({ step, result }).toEqual({ step, result: expected });

  async function send(message: ReturnType<typeof job>) {
    const [{ key = null, headers }, offset] = [message, machine.nextOffset];
    let admission;
    await engine.publish([{ ...message, onAdmission: (value) => (admission = value) }]);
    machine.add({ ...jobOptionsOf(headers), offset, bytes: key?.length ?? 0, timestampMs: timeMs, key }, now());
    agree(admission, machine.admission(offset));
  }

  async function publish() {
    const features = hasFeatures && {
      ifExists: oneOf(['replace', 'after']),
      tenant: oneOf(['', 'acme', 'acme']),
      set: currentSet(),
      ...(step % 5 === 0 && { redrives: 1 }),
      maxWaiting: oneOf([1, 9, 9]),
      expiresAt: oneOf(['', '', timeMs + 1]),
    };
    const headers = { id: anyId(), priority: hasPriorities ? oneOf([1, 2]) : 1, ...features };
    await send(job('', headers, oneOf(['ada', 'ada', 'ada', undefined])));
  }

  async function claim(count = oneOf([1, 1, 4]), settling?: Promise<void>) {
    const demand = { count, bytes: 1e6, perKeyMax: 4, takesInternal: true };
    const [{ jobs }] = await Promise.all([worker.claim(demand, NOW), settling]);
    const leases = machine.claim({ ...demand, worker: 'w', number: ++claims, leaseMs: worker.leaseMs }, now());
    tokens.push(...jobs.map(({ token }) => token));
    agree(
      jobs.map(({ record, ...rest }) => ({ ...rest, offset: record.offset })),
      leases.map((each) => ({ ...each, payload: undefined, bytes: undefined })),
    );
  }

  async function settle(held = lease()) {
    const settlement = { ...held, ...oneOf(OUTCOMES) };
    const settling = worker.settle([settlement]);
    machine.settle(settlement, now());
    // A background poll may advance Redis at any time, so both advance now. Any request, such as `stats`, advances Redis.
    machine.advance(now());
    await (claimsWithSettling ? claim(undefined, settling) : settling.then(() => queue.stats()));
  }

  async function renew() {
    const leases = [lease(), lease()];
    const tokensOf = (some: readonly { token: number }[]) => some.map(({ token }) => token);
    const { lost, revoked } = await worker.renew(leases);
    agree({ lost: tokensOf(lost), revoked: tokensOf(revoked) }, machine.renew(tokensOf(leases), now()));
  }

  async function report() {
    const [held, json, state] = [lease(), oneOf(['1', '2']), oneOf(['waiting', 'running'] as const)];
    if (random.chance(20)) return agree(await worker.mark(held, state), machine.mark(held.token, state, now()));
    if (random.chance(60)) return agree(await worker.checkpoint(held, json), machine.checkpoint(held.token, json));
    const [value, id] = [utf8(json), anyId()];
    agree(await worker.emit(held, 0, [value]), machine.emit(held.token, 0, [{ value, bytes: 1 }]).admission);
    const watched = await queue.watch(id, undefined, AbortSignal.timeout(10_000));
    agree(watched?.outputCount, machine.report(id, undefined)?.outputCount);
  }

  async function change() {
    const [id, kind] = [anyId(), oneOf(['cancel', 'retry'] as const)];
    agree(await queue.change(id, kind), machine.change(id, kind, now()));
  }

  function passLease() {
    timeMs += worker.leaseMs;
    machine.advance(now());
  }

  /** Settles the oldest lease that a job remembers, or the one before. */
  async function crashRepeatedly() {
    const first = tokens.length;
    for (let left = oneOf([8, 9]); left > 0; left--) {
      await claim(4);
      passLease();
    }
    await queue.stats();
    await settle({ partition: 0, token: tokens[first] ?? 7 });
  }

  /** The expiry counts the start of a marked job, so the next claim leaves its start time as it is. */
  async function expireMarked() {
    const held = lease();
    agree(await worker.mark(held, 'waiting'), machine.mark(held.token, 'waiting', now()));
    passLease();
    await claim(1);
    await settle({ partition: 0, token: tokens.at(-1)! });
    await settle(held);
  }

  const frequent = [publish, claim, settle, renew, report, passLease];
  const operations = [...frequent, ...frequent, claim, change, expireMarked];
  const summary = ({ offset, state, starts }: StoredJob | MachineJob) => `${offset} ${state} ${starts}`;
  for (; step < STEPS; step++) {
    if (hasFeatures && step % STEPS_PER_SET === STEPS_PER_SET / 2) {
      await send(job('', { id: `${INTERNAL_ID_PREFIX}seal:${step}`, set: currentSet() }));
    } else await (random.chance(1) ? crashRepeatedly : oneOf(operations))();
    machine.advance(now());
    const query = { order: 'oldest', limit: 100 } as const;
    agree((await queue.list(query)).jobs.map(summary), machine.list(query).jobs.map(summary));
    if (hasFeatures) agree(await queue.sets.get(currentSet()), machine.set(currentSet()));
  }
}

describeUnless(whyLeftOut('redis-server'), 'a small queue of the job store on Redis', () => {
  // Seed 1001 resumes a job behind a cancelled and a released one, which few seeds do.
  it.each([...seedsToRun(4), 1001])('behaves like JobMachine with seed %d', (seed) => compareRun(seed));
  it.each(seedsToRun(4))('settles and claims in one script with seed %d', (seed) => compareRun(seed, true));
});
