import { describe, expect, it, jest } from '@jest/globals';
import {
  type Bus,
  type Codec,
  type JobHandle,
  type JobState,
  Reject,
  TrunklineError,
  fixed,
  json,
  queue,
  text,
} from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';

const HOUR_MS = 3_600_000;
export const TRACKED = { tracked: true, partitions: 1, retry: { attempts: 3, backoff: fixed(HOUR_MS) } } as const;

/** Like a schema, it validates only when it decodes. */
const amount: Codec<number> = {
  ...json<number>(),
  decode(bytes) {
    const value = Number(Buffer.from(bytes).toString());
    if (value < 0) throw new TrunklineError('INVALID_PAYLOAD', 'an amount must not be negative');
    return value;
  },
};

export async function reaches(job: Pick<JobHandle<unknown>, 'id' | 'status'>, state: JobState): Promise<void> {
  await until(`job ${job.id} is ${state}`, async () => (await job.status())?.state === state, WAIT_MS);
}

export async function adminAndWorker(kit: Kit): Promise<readonly [Bus, Bus]> {
  const buses = [kit.bus('admin'), kit.bus('worker')] as const;
  await Promise.all(buses.map((bus) => bus.start()));
  return buses;
}

/** The repairs that every store has. */
export function describeJobRepairs(kit: Kit): void {
  describe('repairs', () => {
    describeStatuses(kit);
    describeChanges(kit);
    describeRetrySeries(kit);
  });
}

function describeStatuses(kit: Kit): void {
  it('show the stack trace, the attempt limit and the time of the next retry', async () => {
    const payouts = queue(kit.name('payouts'), text(), TRACKED);
    const [admin, worker] = await adminAndWorker(kit);
    await admin.enqueue(payouts, 'final', { id: 'own', retry: { attempts: 7 } });
    await admin.enqueue(payouts, 'outage', { id: 'usual' });
    const list = async () => (await admin.jobs(payouts).list()).jobs;
    expect(await list()).toMatchObject([{ maxAttempts: 7 }, { maxAttempts: 3 }]);
    const startedMs = Date.now();
    const callBank = (input: string): never => {
      throw input === 'final' ? new Reject('closed ☃') : new Error('no route', { cause: new RangeError('deep') });
    };
    worker.work(payouts, callBank, { retry: { attempts: 4 } });
    const [own, usual] = [admin.job(payouts, 'own'), admin.job(payouts, 'usual')];
    await Promise.all([reaches(own, 'failed'), reaches(usual, 'retrying')]);
    const [failed, retrying] = await list();
    expect([await own.status(), await usual.status()]).toEqual([failed, retrying]);
    expect(failed).toMatchObject({ maxAttempts: 7, stack: expect.stringMatching(/closed ☃\n.*callBank/) });
    expect(failed?.times).not.toHaveProperty('retryAtMs');
    expect(retrying).toMatchObject({ maxAttempts: 4, stack: expect.stringContaining('Caused by: RangeError: deep') });
    expect(retrying?.times.retryAtMs).toBeGreaterThanOrEqual(startedMs + HOUR_MS / 2);
    expect(retrying?.times.retryAtMs).toBeLessThanOrEqual(Date.now() + HOUR_MS + 1);
    await usual.cancel();
    expect(await usual.status()).not.toHaveProperty('stack');
  });

  it('list several states from an offset, with a total and kept payloads', async () => {
    const payouts = queue(kit.name('payouts'), text(), { ...TRACKED, keepPayloads: true });
    const [admin, worker] = await adminAndWorker(kit);
    await worker.work(payouts, (input) => (input === 'B' ? Promise.reject(new Reject('no')) : undefined)).ready();
    for (const id of 'ab') await admin.enqueue(payouts, id.toUpperCase(), { id });
    for (const id of 'cde') await admin.enqueue(payouts, id.toUpperCase(), { id, delayMs: HOUR_MS });
    await admin.job(payouts, 'd').cancel();
    await Promise.all([reaches(admin.job(payouts, 'a'), 'completed'), reaches(admin.job(payouts, 'b'), 'failed')]);
    expect(await admin.job(payouts, 'a').status({ payload: true })).toMatchObject({ payload: 'A' });
    const jobs = admin.jobs(payouts);
    const query = { state: ['completed', 'delayed', 'cancelled', 'delayed'], payload: true, total: true } as const;
    const page = await jobs.list({ ...query, offset: 1, limit: 2 });
    expect(page).toMatchObject({ jobs: [{ payload: 'C' }, { payload: 'D' }], total: 4 });
    expect(await jobs.list({ ...query, cursor: page.cursor })).toMatchObject({ jobs: [{ payload: 'E' }], total: 4 });
    expect(await jobs.list({ ...query, order: 'newest', offset: 4 })).toEqual({ jobs: [], total: 4 });
    expect(await jobs.list({ state: [], total: true })).toEqual({ jobs: [], total: 0 });
    await expect(jobs.list({ offset: -1 })).rejects.toThrow('offset must be an integer from 0');
    await expect(jobs.list({ state: ['failed', 'done' as JobState] })).rejects.toThrow('got done');
  });
}

function describeChanges(kit: Kit): void {
  it('retry only a failed job with a valid payload, and once for concurrent calls', async () => {
    const payouts = queue(kit.name('payouts'), amount, TRACKED);
    const [admin, worker] = await adminAndWorker(kit);
    const paid: unknown[] = [];
    worker.work(payouts, (cents, message) => {
      if (cents < 10) throw new Reject('too little');
      paid.push({ cents, key: message.key, id: message.jobId, region: message.header('region') });
    });
    await admin.enqueue(payouts, 1, { id: 'é{1}', key: 'ada', headers: { region: 'eu' } });
    const job = admin.job(payouts, 'é{1}');
    await reaches(job, 'failed');
    await expect(job.retry({ payload: -5 })).rejects.toMatchObject({ code: 'INVALID_PAYLOAD' });
    await expect(job.retry({ cents: 20 } as object)).rejects.toThrow('has no option "cents"; use payload');
    expect(await job.status({ payload: true })).toMatchObject({ state: 'failed', payload: 1 });
    expect(await job.retry({ payload: 2 })).toBe(true);
    await reaches(job, 'failed');
    expect(await job.status({ payload: true })).toMatchObject({ attempt: 1, payload: 2 });

    const retried = await Promise.all([job.retry({ payload: 20 }), worker.job(payouts, job.id).retry({ payload: 30 })]);
    await job.result();
    expect(retried.filter(Boolean)).toHaveLength(1);
    expect(await job.retry({ payload: 40 })).toBe(false);
    expect(await admin.job(payouts, 'unknown').retry({ payload: 40 })).toBe(false);
    expect(paid).toEqual([{ cents: retried[0] ? 20 : 30, key: 'ada', id: job.id, region: 'eu' }]);
  });

  it('remove only finished jobs, one at a time or by state', async () => {
    const payouts = queue(kit.name('payouts'), text(), TRACKED);
    const [admin, worker] = await adminAndWorker(kit);
    worker.work(payouts, (input) => (input === 'bad' ? Promise.reject(new Reject('no')) : undefined));
    const ids = ['bad', 'good', 'other'];
    for (const id of ids) await admin.enqueue(payouts, id, { id });
    await admin.enqueue(payouts, 'later', { id: 'later', delayMs: HOUR_MS });
    await Promise.allSettled(ids.map((id) => admin.job(payouts, id).result()));
    const removed = ['bad', 'bad', 'good', 'later', 'unknown'].map((id) => admin.job(payouts, id).remove());
    expect(await Promise.all(removed)).toEqual([true, false, true, false, false]);
    expect(await worker.job(payouts, 'bad').retry()).toBe(false);
    expect(await admin.jobs(payouts).clean({ state: 'completed', olderThanMs: HOUR_MS })).toBe(0);
    expect(await admin.jobs(payouts).clean({ state: 'completed' })).toBe(1);
    expect((await worker.jobs(payouts).list()).jobs).toMatchObject([{ id: 'later' }]);
  });
}

function describeRetrySeries(kit: Kit): void {
  it('close the dead letters of a series of retries, and read them only if they may have changed', async () => {
    const payouts = queue(kit.name('payouts'), text(), TRACKED);
    const engine = kit.world.engine();
    const [admin, worker] = [kit.bus('admin', { engine }), kit.bus('worker')];
    worker.work(payouts, () => Promise.reject(new Reject('closed')));
    await Promise.all([admin.start(), worker.start()]);
    for (const id of 'abcd') await reaches(admin.job(payouts, (await admin.enqueue(payouts, id, { id })).id), 'failed');
    const retry = async (bus: Bus, id: string): Promise<void> => {
      await bus.job(payouts, id).retry();
      await reaches(admin.job(payouts, id), 'failed');
    };
    await retry(admin, 'a');
    const subscribe = jest.spyOn(engine, 'subscribe');
    for (const id of 'bc') await retry(admin, id);
    const { admin: tools, jobs } = engine.capabilities;
    // Only a job store knows when an attempt started. Without `peek`, each lock is read back by a subscription.
    const expected = (await jobs?.find(payouts.name)) === undefined ? 6 : tools.peek === undefined ? 2 : 0;
    const replays = subscribe.mock.calls.filter(([{ channels }]) => /\.(dead|redriven)$/.test(channels[0]!));
    expect(replays.length).toBeLessThanOrEqual(expected);
    // The admin still knows the first dead letter of `d` as open, and has not read the second ones of `b` and `d`.
    await retry(worker, 'd');
    for (const id of 'db') await retry(admin, id);
    const open: number[] = [];
    for await (const { offset, isRedriven } of admin.deadLetters(`${payouts.name}.workers`).list())
      if (!isRedriven) open.push(offset);
    expect(open).toEqual([4, 6, 8, 9]);
  });
}
