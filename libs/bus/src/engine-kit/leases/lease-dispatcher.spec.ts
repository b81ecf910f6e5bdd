import { describe, expect, it } from '@jest/globals';
import { JOB_HEADER } from '@trunkline/job-store';
import { SeededRandom } from '@trunkline/platform';
import type { ModelLease } from '@trunkline/test-support';
import { Cluster, LEASE_MS, NEVER, done } from '../../../test/lease-cluster.js';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { Deliver, Delivery } from '../../core/engine.js';
import { lookAheadBudget } from '../../core/look-ahead-budget.js';

describe('a job whose outcome is stored elsewhere', () => {
  const options = { finishing: { count: 0, onIncrease: () => {} }, dispatcher: { batchMs: 8 } };

  it('is acknowledged late only if it has no key', async () => {
    const cluster = new Cluster();
    cluster.add(1, () => 'a');
    const { dispatcher } = cluster.member(done, options);
    await cluster.pass(10);
    expect(cluster.kinds()).toEqual(['accept 0']);
    cluster.add(2);
    dispatcher.wake();
    await cluster.pass(20);
    expect(cluster.kinds()).toHaveLength(1);
    await cluster.pass(30);
    expect(cluster.kinds()).toEqual(['accept 0', 'accept 1', 'accept 2']);
  });

  it('is acknowledged by close, and after a failed call', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    const { dispatcher, down } = cluster.member(done, options);
    down.add('settle');
    await cluster.pass(50);
    down.clear();
    await cluster.finish();
    cluster.add(1);
    dispatcher.wake();
    await cluster.pass(10);
    void dispatcher.close(0);
    await cluster.pass(5);
    expect(cluster.kinds()).toEqual(['accept 0', 'accept 1']);
  });
});

describe('prefetch', () => {
  it.each([
    ['without keys', () => undefined],
    ['of one key', () => 'hot'],
    ['of a few keys', (index: number) => `key ${index % 3}`],
  ])('takes thousands of empty jobs %s in a few round trips', async (_, keyOf) => {
    const cluster = new Cluster();
    cluster.add(5_000, keyOf);
    const { started } = cluster.member(done, { concurrency: 50 });
    await cluster.finish();
    expect(started).toHaveLength(5_000);
    expect(cluster.store.requests.length).toBeLessThan(40);
  });

  it('stops while a long job runs beside those of tenants, and then resumes', async () => {
    const cluster = new Cluster();
    const headers = new Map([[JOB_HEADER.tenant, Buffer.from('a')]]);
    for (let index = 0; index < 3_000; index++) cluster.store.add(undefined, { headers });
    cluster.member(({ offset }) => cluster.sleep(offset === 0 ? 1_000 : 5), { concurrency: 4 });
    await cluster.pass(500);
    expect(cluster.store.leased).toBeLessThanOrEqual(4);
    await cluster.pass(1_500);
    expect(cluster.store.leased).toBeGreaterThan(4);
  });

  it('never holds more long jobs than it runs', async () => {
    const cluster = new Cluster();
    cluster.add(40);
    cluster.member(() => cluster.sleep(200), { concurrency: 4 });
    for (let step = 0; step < 30; step++) {
      await cluster.pass(50);
      expect(cluster.store.leased).toBeLessThanOrEqual(4);
    }
  });

  it.each([
    ['without keys', () => undefined],
    ['of its run', () => 'a'],
  ])('releases the jobs %s that wait behind a long one', async (_, keyOf) => {
    const cluster = new Cluster();
    cluster.add(200, keyOf);
    const { dispatcher } = cluster.member(({ offset }) => (offset === 100 ? NEVER : Promise.resolve()));
    await cluster.pass(50);
    expect(cluster.store.leased).toBeGreaterThan(10);
    await cluster.pass(200);
    expect(cluster.store.leased).toBe(1);
    expect(cluster.store.settled.filter(({ kind }) => kind !== 'accept' && kind !== 'release')).toEqual([]);
    expect(dispatcher.status([]).stalledMs).toBeGreaterThan(200);
  });

  it.each([
    ['one job', (offset: number) => (offset === 100 ? 1_000 : 0)],
    ['a series of jobs', (offset: number) => (offset >= 100 && offset < 130 ? 40 : 0)],
  ])('releases the jobs that %s has held up by blocking, because they may have been cancelled', async (_, blockMs) => {
    const cluster = new Cluster();
    cluster.add(200);
    const { stall } = cluster.member(async ({ offset }) => stall(blockMs(offset)));
    await cluster.finish();
    expect(cluster.kinds()).toContain('release 110');
  });

  it('stops at the byte limit', async () => {
    const cluster = new Cluster();
    for (let index = 0; index < 10; index++) cluster.store.add(undefined, { value: new Uint8Array(100) });
    cluster.member(() => NEVER, { concurrency: 10, dispatcher: { bytesMax: 300 } });
    await cluster.pass(500);
    expect(cluster.store.leased).toBe(3);
  });

  it('is stalled while its own retries fill its budget, and continues when another handler frees some', async () => {
    const cluster = new Cluster();
    for (let index = 0; index < 10; index++) cluster.store.add(undefined, { value: new Uint8Array(100) });
    // An eighth of it holds three jobs, each with about 800 bytes besides its value.
    const lookAhead = lookAheadBudget(cluster.clock, 20_000);
    const other = lookAhead.open(() => {});
    other.add(20_000);
    const fail = () => Promise.reject(new RedeliverAfter(60_000, { localState: 'kept' }));
    const { dispatcher, started } = cluster.member(fail, { lookAhead });
    await cluster.pass(500);
    expect(started).toHaveLength(3);
    expect(dispatcher.status([]).stalledMs).toBeGreaterThan(400);
    other.close();
    await cluster.pass(1_000);
    expect([started.length, dispatcher.status([]).stalledMs]).toEqual([10, 0]);
  });

  it("does not retain a claim's response for a job that waits here", async () => {
    const cluster = new Cluster();
    const response = new Uint8Array(1_000_000);
    const headers = new Map([['x-trace', response.subarray(5, 8)]]);
    cluster.store.add(undefined, { value: response.subarray(0, 5), headers });
    const retained: number[] = [];
    const fail = (delivery: Delivery) => {
      retained.push(delivery.value!.buffer.byteLength + delivery.headers.get('x-trace')!.buffer.byteLength);
      return Promise.reject(new RedeliverAfter(400, { localState: 'kept' }));
    };
    cluster.member(fail);
    await cluster.pass(500);
    expect(retained).toEqual([2_000_000, 8]);
  });

  it('starts prefetched preferred jobs first, and a normal one every eighth time', async () => {
    const cluster = new Cluster();
    const { dispatcher, started } = cluster.member(done, { channels: ['jobs', 'high'], preferred: ['high'] });
    const leases = Array.from({ length: 32 }, (_, index): ModelLease => {
      const job = cluster.store.add(undefined, { channel: index < 16 ? 'jobs' : 'high' });
      return (job.lease = { job, delivery: job.delivery, expiresMs: Infinity });
    });
    dispatcher.offer(leases, cluster.clock.monotonicMs());
    await cluster.finish();
    expect(started.map(({ channel }) => channel[0]).join('')).toMatch(/^hhhhhhhjhhhhhhhjhhj+$/);
  });
});

describe('a lease', () => {
  it('is renewed for as long as its job runs', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    const [first, second] = [cluster.member(() => cluster.sleep(10 * LEASE_MS)), cluster.member(done)];
    await cluster.finish();
    expect([first.offsets(), first.lost, second.offsets()]).toEqual([[0], [], []]);
  });

  it('whose renewal fails after its job has ended leaves the member healthy', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    const { dispatcher, down } = cluster.member(() => cluster.sleep(LEASE_MS / 2));
    await cluster.pass(LEASE_MS / 4);
    cluster.latencyMs = () => LEASE_MS / 2;
    down.add('renew');
    await cluster.pass(LEASE_MS / 5);
    cluster.latencyMs = () => 1;
    await cluster.pass(2 * LEASE_MS);
    expect(cluster.kinds()).toEqual(['accept 0']);
    expect(dispatcher.status([])).toMatchObject({ state: 'running', inFlight: 0 });
  });

  it('that cannot be renewed is lost before another member gets the job, and its late result is ignored', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    const first = cluster.member(() => cluster.sleep(2 * LEASE_MS));
    const lostBefore: number[][] = [];
    const second = cluster.member(() => (lostBefore.push([...first.lost]), NEVER));
    first.down.add('renew');
    await cluster.pass(LEASE_MS / 2);
    expect(first.dispatcher.status([])).toMatchObject({
      state: 'failed',
      reason: expect.stringMatching(/cannot renew leases/),
    });
    await cluster.pass(LEASE_MS);
    expect([lostBefore, first.dispatcher.inFlight]).toEqual([[[0]], 1]);
    await cluster.pass(LEASE_MS);
    expect(first.dispatcher.status([])).toMatchObject({ state: 'running', inFlight: 0 });
    expect([cluster.kinds(), second.started[0]?.crashes]).toEqual([['expire 0'], 1]);
  });

  it.each([
    ['after it was given up', LEASE_MS + 100],
    ['before the member knows', 0],
  ])('that is lost and granted again %s waits for the earlier delivery of its key', async (_, waitMs) => {
    const cluster = new Cluster();
    const job = cluster.store.add('a');
    const deliver = () => cluster.sleep(member.started.length === 1 ? 3 * LEASE_MS : 1);
    const member = cluster.member(deliver, { concurrency: 2 });
    member.down.add('renew');
    await cluster.pass(10 + waitMs);
    member.down.clear();
    if (waitMs === 0) job.lease = undefined;
    cluster.store.add('b');
    await cluster.pass(LEASE_MS);
    expect(member.offsets()).toEqual([0, 1]);
    expect(member.dispatcher.status([])).toMatchObject({ state: 'failed', reason: expect.stringMatching(/observe/) });
    await cluster.finish();
    expect(member.offsets()).toEqual([0, 1, 0]);
    expect(member.dispatcher.status([]).state).toBe('running');
  });

  it('with a key is given up after keyedLeaseMs', async () => {
    const cluster = new Cluster();
    cluster.add(2, (index) => (index === 1 ? 'a' : undefined));
    const link = { latencyMs: () => 1, isLost: (operation: string) => operation === 'renew' };
    const source = { ...cluster.store.source(link), keyedLeaseMs: LEASE_MS / 3 };
    const { lost } = cluster.member(() => NEVER, { concurrency: 2, dispatcher: { source } });
    await cluster.pass(LEASE_MS / 3 + 1);
    expect(lost).toEqual([1]);
  });

  it('that the store has ended is reported at the next renewal', async () => {
    const cluster = new Cluster();
    const job = cluster.store.add();
    const { lost } = cluster.member(() => NEVER);
    await cluster.pass(10);
    job.lease = undefined;
    await cluster.pass(LEASE_MS / 2);
    expect(lost).toEqual([0]);
  });

  it.each([
    ['is lost', false, [0]],
    ['is kept if the store still renews it', true, []],
  ])('that expires while the event loop is blocked %s', async (_, renewsLate, expected) => {
    const cluster = new Cluster();
    cluster.add(1);
    const { lost, stall } = cluster.member(() => NEVER, { renewsLate });
    await cluster.pass(10);
    stall(2 * LEASE_MS);
    await cluster.pass(2 * LEASE_MS);
    expect(lost).toEqual(expected);
  });

  it('that its source no longer holds does not start, and neither does the rest of its run', async () => {
    const cluster = new Cluster();
    const link = { latencyMs: () => 1, isLost: () => false };
    const source = { ...cluster.store.source(link), holds: ({ delivery }: ModelLease) => delivery.offset !== 1 };
    const { dispatcher, offsets } = cluster.member(done, { dispatcher: { source } });
    const leases = Array.from({ length: 3 }, (): ModelLease => {
      const job = cluster.store.add('key');
      return (job.lease = { job, delivery: job.delivery, expiresMs: Infinity });
    });
    dispatcher.offer(leases, cluster.clock.monotonicMs());
    await cluster.pass(10);
    expect([offsets(), cluster.kinds().slice(0, 3)]).toEqual([[0], ['accept 0', 'release 1', 'release 2']]);
  });

  it('that arrives expired does not start', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    cluster.latencyMs = () => LEASE_MS * 0.6;
    const { started } = cluster.member(done);
    await cluster.pass(2 * LEASE_MS);
    expect(started).toEqual([]);
  });

  it('is settled once the store is reachable again, and nothing is claimed meanwhile', async () => {
    const cluster = new Cluster();
    cluster.add(10);
    const { dispatcher, down, offsets } = cluster.member(() => cluster.sleep(100));
    down.add('settle');
    await cluster.pass(1_000);
    expect([dispatcher.status([]).state, offsets()]).toEqual(['failed', [0, 1]]);
    down.clear();
    await cluster.finish();
    expect(offsets()).toHaveLength(10);
  });
});

describe('a rejected job', () => {
  it('stays with its member if it has local state, and takes its attempt along on close', async () => {
    const cluster = new Cluster();
    cluster.add(1);
    const { dispatcher, started } = cluster.member(() =>
      Promise.reject(new RedeliverAfter(100, { localState: 'kept' })),
    );
    await cluster.pass(252);
    expect([started.map(({ attempt }) => attempt), cluster.kinds()]).toEqual([[1, 2, 3], []]);
    await Promise.all([dispatcher.close(0), cluster.pass(10)]);
    expect(cluster.store.settled).toMatchObject([{ kind: 'retry', attempt: 4, delayMs: 50 }]);
    await cluster.pass(0);
    expect(cluster.clock.pending).toBe(0);
  });

  it('that waits for an event is held only up to waitingMax, and is released on pause', async () => {
    const cluster = new Cluster();
    cluster.add(20);
    let waiting = 0;
    const until = () => ((waiting += 1), { cancel: () => void (waiting -= 1) });
    const deliver = () => Promise.reject(new RedeliverAfter(1, { until }));
    const { dispatcher } = cluster.member(deliver, { concurrency: 8, waitingMax: 3 });
    await cluster.pass(2 * LEASE_MS);
    expect([waiting, cluster.store.leased, cluster.store.requests.length, dispatcher.status([]).stalledMs]).toEqual([
      3, 3, 1, 0,
    ]);
    dispatcher.pause();
    await cluster.pass(10);
    expect([waiting, cluster.store.leased]).toEqual([0, 0]);
    expect(cluster.store.settled.every(({ kind }) => kind === 'release')).toBe(true);
  });
});

/** Members run, fail, wait, pause, close, crash and lose the store at random. Returns the broken rules. */
async function simulate(seed: number): Promise<string[]> {
  const [cluster, random] = [new Cluster(), new SeededRandom(seed)];
  const { store, clock } = cluster;
  const broken: string[] = [];
  const keys = 1 + random.below(8);
  cluster.latencyMs = () => random.below(4);
  cluster.add(150, () => (random.below(4) === 0 ? undefined : `key ${random.below(keys)}`));
  const jobs = [...store.jobs];
  const succeeded = new Set<number>();
  /** The deliveries whose member still considers its lease valid. */
  const live = new Map<Delivery, object>();
  const forget = (owner: object, offset?: number): void => {
    for (const [delivery, by] of live)
      if (by === owner && (offset ?? delivery.offset) === delivery.offset) live.delete(delivery);
  };
  const check = ({ offset, attempt }: Delivery, owner: object, concurrency: number): void => {
    const { key, lease, delivery: stored } = jobs[offset]!;
    const sameKey = (other: number): boolean => other === offset || (key !== undefined && jobs[other]!.key === key);
    if (lease === undefined) broken.push(`${offset} started without a lease`);
    if (attempt < stored.attempt) broken.push(`${offset} forgot an attempt`);
    if ([...live.keys()].some((other) => sameKey(other.offset))) broken.push(`${offset} overlaps with its key`);
    if (jobs.some((_, other) => other < offset && sameKey(other) && !succeeded.has(other)))
      broken.push(`${offset} is early`);
    if ([...live.values()].filter((by) => by === owner).length >= concurrency) broken.push('concurrency exceeded');
  };
  const start = () => {
    const [owner, concurrency] = [{}, 1 + random.below(6)];
    const deliver: Deliver = async (shared) => {
      const delivery = { ...shared };
      check(delivery, owner, concurrency);
      live.set(delivery, owner);
      const duration = random.below(100);
      if (duration > 60) await cluster.sleep(duration === 99 ? LEASE_MS : duration > 96 ? 300 : 2);
      live.delete(delivery);
      const outcome = random.below(40);
      if (outcome === 0) throw new Error('failed');
      if (outcome === 1) throw new RedeliverAfter(random.below(50));
      if (outcome === 2) throw new RedeliverAfter(random.below(50), { localState: 'kept' });
      if (outcome === 3) throw new RedeliverAfter(20, { until: (again) => clock.after(20, again) });
      succeeded.add(delivery.offset);
    };
    const leaseLost = (_channel: string, _partition: number, offset: number): void => forget(owner, offset);
    return { owner, ...cluster.member(deliver, { concurrency, leaseLost }) };
  };
  const members = [start(), start(), start()];
  for (let step = 0; step < 12; step++) {
    await cluster.pass(random.below(5) === 0 ? LEASE_MS : random.below(30));
    const [index, action] = [random.below(3), random.below(7)];
    const { dispatcher, down, crash, owner } = members[index]!;
    if (action === 0) dispatcher.pause();
    if (action === 1) dispatcher.resume();
    if (action === 2 || action === 3) down.add(['claim', 'settle', 'renew'][random.below(3)]!);
    if (action === 4) down.clear();
    if (action === 5) void dispatcher.close(random.below(20));
    if (action === 6) {
      crash();
      forget(owner);
    }
    if (action >= 5) members[index] = start();
  }
  for (const { dispatcher, down } of members) {
    down.clear();
    dispatcher.resume();
  }
  await cluster.finish();
  if (succeeded.size !== jobs.length) broken.push('a job was accepted without succeeding');
  return broken;
}

it('keeps order, exclusion and every job under random faults (LEASE_SEEDS runs more)', async () => {
  for (let seed = 1; seed <= Number(process.env.LEASE_SEEDS ?? 20); seed++)
    expect({ seed, broken: await simulate(seed) }).toEqual({ seed, broken: [] });
}, 200_000);
