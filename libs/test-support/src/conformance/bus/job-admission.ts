import { describe, expect, it } from '@jest/globals';
import { Reject, json, queue } from '@trunkline/bus';
import { sleep } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { started } from './tracked-jobs.js';

const UNSUPPORTED = { code: 'UNSUPPORTED' };
/** Within this time, an idle worker has leased a new job and reported that it waits for a permit. */
const LEASED_MS = 1_000;

/** Which jobs a queue accepts, and which finished ones it keeps. */
export function describeJobAdmission(kit: Kit): void {
  describe('admission', () => {
    describeCreated(kit);
    describeMaxWaiting(kit);
  });
  describe('retention', () => describeRetention(kit));
}

function describeCreated(kit: Kit): void {
  it('reports one of many senders of an id as its creator', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true });
    const buses = await Promise.all([started(kit, 'a'), started(kit, 'b'), started(kit, 'c')]);
    const sends = [...buses, ...buses].map((bus, at) => bus.enqueue(jobs, at, { id: 'same' }));
    const created = (await Promise.all(sends)).map((job) => job.created);
    expect(created.map(String).toSorted()).toEqual(['false', 'false', 'false', 'false', 'false', 'true']);
    expect((await buses[0].job(jobs, 'same').status({ payload: true }))?.payload).toBe(created.indexOf(true));
    expect((await buses[0].enqueue(jobs, 0)).created).toBe(true);
    expect((await buses[0].enqueue(jobs, 0, { id: 'same', ifExists: 'replace' })).created).toBe(true);
  });

  it('runs the last job with ifExists: after once the running one has finished', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true });
    const bus = await started(kit, 'shop');
    const [gate, seen] = [new Gate(), [] as string[]];
    const after = async (job: string) => (await bus.enqueue(jobs, job, { id: 'a', ifExists: 'after' })).created;
    expect([await after('first'), await after('while waiting')]).toEqual([true, false]);
    bus.work(jobs, (job) => (seen.push(job), gate.passed));
    await atLeast(1, seen);
    expect(await Promise.all([after('second'), after('third')])).toEqual([true, true]);
    expect(seen).toEqual(['first']);
    gate.open();
    expect(await atLeast(2, seen)).toEqual(['first', 'third']);
  });

  it('is not known on the log-based store, which rejects the options that need it', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true, partitions: 1 });
    const bus = await logBasedBus(kit);
    expect((await bus.enqueue(jobs, 1, { id: 'a' })).created).toBeUndefined();
    await expect(bus.enqueue(jobs, 1, { id: 'a', ifExists: 'after' })).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.jobs(jobs).clean({ state: 'completed', tenant: 'acme' })).rejects.toMatchObject(UNSUPPORTED);
    const bounded = queue(kit.name('bounded'), json<number>(), { maxWaiting: 1 });
    await expect(bus.enqueue(bounded, 1)).rejects.toMatchObject(UNSUPPORTED);
    const kept = queue(kit.name('kept'), json<number>(), { tracked: true, keepFailedCount: 1 });
    await expect(bus.work(kept, () => {}).ready()).rejects.toMatchObject(UNSUPPORTED);
  });
}

function describeMaxWaiting(kit: Kit): void {
  it('accepts exactly maxWaiting jobs of concurrent senders, and more once those have run', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { maxWaiting: 10 });
    const buses = await Promise.all([started(kit, 'a'), started(kit, 'b')]);
    // The bound also holds for a queue that was created with more partitions.
    await (await started(kit, 'earlier')).backlog(queue(jobs.name, json<number>(), { partitions: 3 }));
    const sends = Array.from({ length: 30 }, (_, at) => buses[at % 2]!.enqueue(jobs, at, { key: `${at}` }));
    const results = await Promise.allSettled(sends);
    const accepted = results.flatMap(({ status }, at) => (status === 'fulfilled' ? [at] : []));
    const codes = results.flatMap((each) =>
      each.status === 'rejected' ? [(each.reason as { code: string }).code] : [],
    );
    expect(codes).toEqual(Array<string>(20).fill('QUEUE_FULL'));
    const seen: number[] = [];
    buses[0].work(jobs, (job) => void seen.push(job));
    await atLeast(10, seen);
    await buses[1].enqueue(jobs, 99);
    expect((await atLeast(11, seen)).toSorted((a, b) => a - b)).toEqual([...accepted, 99]);
  });

  it.each([
    ['a rate', { rate: { count: 1, perMs: 3_600_000 } }],
    ['a rate by name', { rate: { count: 1, perMs: 3_600_000, by: () => 'host' } }],
    ['globalConcurrency', { globalConcurrency: 1 }],
  ])('counts a plain job towards maxWaiting while a worker holds it for a permit of %s', async (_, limit) => {
    const jobs = queue(kit.name('jobs'), json<number>(), { maxWaiting: 1 });
    const bus = await started(kit, 'shop');
    const gate = new Gate();
    const seen: number[] = [];
    // The senders' value applies, so the worker's contract need not have it.
    bus.work(queue(jobs.name, json<number>(), { partitions: 1 }), (job) => (seen.push(job), gate.passed), limit);
    const sender = await started(kit, 'sender');
    await sender.enqueue(jobs, 1);
    await atLeast(1, seen);
    await sender.enqueue(jobs, 2);
    await sleep(nodeClock, LEASED_MS);
    await expect(sender.enqueue(jobs, 3)).rejects.toMatchObject({ code: 'QUEUE_FULL' });
    gate.open();
  });

  it('never drops a redriven job or that of an outbox for maxWaiting', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { maxWaiting: 1 });
    const bus = await started(kit, 'shop');
    const worker = bus.work(jobs, () => Promise.reject(new Reject('no')));
    await bus.enqueue(jobs, 'redriven');
    await until('it is dead-lettered', () => worker.health().deadLettered === 1, WAIT_MS);
    await worker.close(WAIT_MS);
    await bus.enqueue(jobs, 'waiting');
    await bus.deadLetters(`${jobs.name}.workers`).redrive();
    await bus.prepared.send([await bus.prepared.create(jobs, 'outbox')]);
    expect((await bus.backlog(jobs)).jobs).toBe(3);
    await expect(bus.enqueue(jobs, 'a', { dedupeId: 'a', dedupeMs: 1_000 })).rejects.toMatchObject({ code: 'MISUSE' });
  });
}

function describeRetention(kit: Kit): void {
  const rejectNegative = (job: number): Promise<void> =>
    job < 0 ? Promise.reject(new Reject('no')) : Promise.resolve();

  it('keeps failed jobs although it keeps no completed ones', async () => {
    const retention = { keepFinishedCount: 0, keepFailedCount: 2 };
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true, concurrency: 1, ...retention });
    const bus = await started(kit, 'shop');
    for (const job of [-1, -2, 1, -3, 2]) await bus.enqueue(jobs, job, { id: `${job}` });
    await bus.work(jobs, rejectNegative).ready();
    await until('all have finished', async () => (await bus.backlog(jobs)).jobs === 0, WAIT_MS);
    expect((await bus.jobs(jobs).list()).jobs.map(({ id }) => id)).toEqual(['-2', '-3']);
  });

  it('ends for the jobs that clean selects', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true });
    const bus = await started(kit, 'shop');
    for (const job of [1, 2, -1]) await bus.enqueue(jobs, job);
    bus.work(jobs, rejectNegative);
    await until('all have finished', async () => (await bus.backlog(jobs)).jobs === 0, WAIT_MS);
    expect(await bus.jobs(jobs).clean({ state: 'completed', olderThanMs: 3_600_000 })).toBe(0);
    expect(await bus.jobs(jobs).clean({ state: 'completed' })).toBe(2);
    expect(await bus.jobs(jobs).counts()).toMatchObject({ completed: 0, failed: 1 });
    await expect(bus.jobs(jobs).clean({ state: 'waiting' as never })).rejects.toMatchObject({ code: 'MISUSE' });
  });
}
