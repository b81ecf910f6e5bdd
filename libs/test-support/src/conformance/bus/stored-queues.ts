import { describe, expect, it } from '@jest/globals';
import { type Bus, type Message, Reject, every, json, queue } from '@trunkline/bus';
import { JOB_HEADER, jobHistoryHeader, wrapEngine } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, bytesOf, message } from '../kit.js';
import { started, trackedQueue } from './tracked-jobs.js';
import { describeUnreadTopics } from './unread-topics.js';

const HOUR_MS = 3_600_000;

/** What the bus does differently, or better, when the engine's job store owns a queue. */
export function describeStoredQueues(kit: Kit): void {
  describe('queues of the job store', () => {
    describeCosts(kit);
    describeSending(kit);
    describeWorking(kit);
    describePartitionOwners(kit);
    describeSchedules(kit);
    describeUnreadTopics(kit);
  });
}

/** The channels whose names start with `prefix`, without it. */
async function channelsUnder(bus: Bus, prefix: string): Promise<string[]> {
  const listed = await busInternals(bus).connection.engine.capabilities.listChannels();
  return listed.flatMap(({ channel }) => (channel.startsWith(prefix) ? [channel.slice(prefix.length)] : [])).toSorted();
}

function abortOf({ signal }: Message): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener('abort', () => resolve(signal.reason)));
}

function describeCosts(kit: Kit): void {
  it('need no channels for priorities, delays and states', async () => {
    const prefix = `${kit.name('app')}.`;
    const jobs = queue(`${prefix}jobs`, json<string>(), { tracked: true, priorities: true });
    const bus = kit.bus('shop');
    bus.declare([jobs]);
    bus.work(jobs, () => {});
    await bus.start();
    const { id } = await bus.enqueue(jobs, 'a', { priority: 'high', delayMs: 20 });
    await bus.job(jobs, id).result();
    expect(await channelsUnder(bus, prefix)).toEqual(['jobs', 'jobs.workers.dead']);
  });

  it('are read by a process that neither subscribes nor writes', async () => {
    const reports = trackedQueue(kit);
    const worker = await started(kit, 'worker');
    worker.work(reports, (input) => `${input}!`);
    await worker.enqueue(reports, 'a', { id: 'a' });
    const inner = await kit.engine();
    const calls: string[] = [];
    const engine = wrapEngine(inner, {
      subscribe: (options, deliver) => (calls.push('subscribe'), inner.subscribe(options, deliver)),
      publish: (messages) => (calls.push('publish'), inner.publish(messages)),
    });
    const api = kit.bus('api', { engine, announcements: false });
    await api.start();
    expect(await api.job(reports, 'a').result()).toBe('a!');
    expect(await api.job(reports, 'a').status()).toMatchObject({ state: 'completed', attempt: 1 });
    expect(await api.jobs(reports).counts()).toMatchObject({ completed: 1 });
    expect(calls).toEqual([]);
  });

  it('keep no more finished jobs than keepFinishedCount', async () => {
    const reports = trackedQueue(kit, { keepFinishedCount: 3 });
    const bus = await started(kit, 'worker');
    await bus.work(reports, (input) => input).ready();
    await Promise.all(Array.from({ length: 50 }, (_, at) => bus.enqueue(reports, '', { id: `${at}`, key: 'k' })));
    await bus.job(reports, '49').result();
    expect((await bus.jobs(reports).list()).jobs.map(({ id }) => id)).toEqual(['47', '48', '49']);
  });
}

function describeSending(kit: Kit): void {
  it('make delayed jobs due without a sender or a worker, and run those of a key in the order of their times', async () => {
    const reports = trackedQueue(kit);
    const sender = await started(kit, 'api');
    const startMs = Date.now() + 1_000;
    const enqueue = (at: number) => sender.enqueue(reports, `${at}`, { key: 'k', at: new Date(startMs + 20 * at) });
    await Promise.all([3, 1, 4, 0, 2].map(enqueue));
    await sender.close();
    const bus = await started(kit, 'worker');
    await until('all are due', async () => (await bus.jobs(reports).counts()).waiting === 5, WAIT_MS);
    const seen: string[] = [];
    bus.work(reports, (input) => (seen.push(input), input));
    expect(await atLeast(5, seen)).toEqual(['0', '1', '2', '3', '4']);
  });

  it('apply calls in order while the queue is being opened', async () => {
    const reports = trackedQueue(kit);
    const bus = await started(kit, 'api');
    const job = bus.job(reports, 'a');
    const [, isCancelled, , , status] = await Promise.all([
      bus.enqueue(reports, 'first', { id: 'a' }),
      job.cancel(),
      bus.enqueue(reports, 'second', { id: 'a' }),
      bus.enqueue(reports, 'third', { id: 'a', ifExists: 'replace' }),
      job.status(),
    ]);
    expect({ isCancelled, state: status?.state }).toEqual({ isCancelled: true, state: 'waiting' });
    bus.work(reports, (input) => input);
    expect(await job.result()).toBe('third');
  });

  it('take the priority and the delay of a prepared job, also from a process without the contract', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true, priorities: true });
    const [bus, relay] = await Promise.all([started(kit, 'api'), started(kit, 'relay')]);
    await bus.enqueue(jobs, 'normal');
    const prepared = await Promise.all([
      bus.prepared.create(jobs, 'later', { id: 'later', priority: 'high', delayMs: HOUR_MS }),
      bus.prepared.create(jobs, 'high', { priority: 'high' }),
    ]);
    expect(await relay.prepared.send(prepared)).toEqual([undefined, undefined]);
    const seen: string[] = [];
    bus.work(jobs, (job) => void seen.push(job), { concurrency: 1 });
    expect(await atLeast(2, seen)).toEqual(['high', 'normal']);
    expect(await bus.job(jobs, 'later').status()).toMatchObject({ state: 'delayed' });
  });

  it('are created by a prepared job with high priority, although its sender lacks the contract', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { priorities: true });
    const [bus, relay] = await Promise.all([started(kit, 'api'), started(kit, 'relay')]);
    await relay.prepared.send([await bus.prepared.create(jobs, 'high', { priority: 'high' })]);
    const seen: string[] = [];
    bus.work(jobs, (job) => void seen.push(job));
    expect(await atLeast(1, seen)).toEqual(['high']);
  });

  it('deliver a job whose headers are at the limit before its options are added', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true, priorities: true });
    const bus = kit.bus('shop', { limits: { maxHeaders: 9 } });
    bus.work(jobs, () => {});
    await bus.start();
    const options = { id: 'a', ifExists: 'replace', priority: 'high', delayMs: 200 } as const;
    const rejected = bus.enqueue(jobs, '', { ...options, headers: { one: '1', two: '2' } });
    await expect(rejected).rejects.toMatchObject({ code: 'MESSAGE_TOO_LARGE' });
    await bus.enqueue(jobs, '', { ...options, headers: { one: '1' } });
    await expect(bus.job(jobs, 'a').result()).resolves.toBeUndefined();
  });

  it('deliver an imported job whose history exceeds the limit of headers', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true });
    const bus = kit.bus('shop', { limits: { maxHeaderBytes: 1_024 } });
    bus.work(jobs, () => {});
    await bus.start();
    const history = jobHistoryHeader({ enqueuedAtMs: 1, starts: 2, progress: `"${'x'.repeat(1_000)}"` });
    const headers = new Map<string, Uint8Array>().set(JOB_HEADER.id, bytesOf('a')).set(JOB_HEADER.history, history);
    await busInternals(bus).connection.engine.publish([message(jobs.name, '"job"', { headers, partition: 0 })]);
    await bus.job(jobs, 'a').result();
    expect(await bus.job(jobs, 'a').status()).toMatchObject({ state: 'completed', attempt: 3 });
  });

  if (!kit.tested.features.dedupes) return;
  it('drop duplicates within each priority', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { priorities: true });
    const bus = await started(kit, 'shop');
    for (const priority of ['normal', 'high', 'normal', 'high'] as const)
      await bus.enqueue(jobs, priority, { priority, dedupeId: 'same', dedupeMs: 60_000 });
    await bus.enqueue(jobs, 'last');
    const seen: string[] = [];
    bus.work(jobs, (job) => void seen.push(job), { concurrency: 1 });
    expect(await atLeast(3, seen)).toEqual(['high', 'normal', 'last']);
  });
}

function describeWorking(kit: Kit): void {
  it('run a job again whose handler returned after a shutdown aborted it, with a higher fencing token', async () => {
    const reports = trackedQueue(kit);
    const [first, second] = await Promise.all([started(kit, 'worker'), started(kit, 'worker')]);
    const tokens: number[] = [];
    first.work(reports, async (_, message) => {
      tokens.push(message.fencingToken!);
      await abortOf(message);
      return 'half done';
    });
    const { id } = await first.enqueue(reports, '', { key: 'k' });
    await atLeast(1, tokens);
    await first.drain(10);
    second.work(reports, (_, message) => (tokens.push(message.fencingToken!), 'done'));
    expect(await second.job(reports, id).result()).toBe('done');
    expect(await second.job(reports, id).status()).toMatchObject({ attempt: 2 });
    expect(tokens[1]).toBeGreaterThan(tokens[0]!);
  });

  it('start a replacement only after the replaced run of its key has returned, and keep only its result', async () => {
    const reports = trackedQueue(kit);
    const [api, worker] = await Promise.all([started(kit, 'api'), started(kit, 'worker')]);
    const [events, finish] = [[] as unknown[], new Gate()];
    worker.work(reports, async (input, message) => {
      events.push(input);
      if (input === 'new') return input;
      events.push(await abortOf(message));
      await finish.passed;
      events.push('returned');
      return input;
    });
    await api.enqueue(reports, 'old', { id: 'a', key: 'k' });
    await atLeast(1, events);
    await api.enqueue(reports, 'new', { id: 'a', key: 'k', ifExists: 'replace' });
    await atLeast(2, events);
    finish.open();
    expect(await api.job(reports, 'a').result()).toBe('new');
    expect(events).toEqual(['old', expect.objectContaining({ code: 'JOB_CANCELLED' }), 'returned', 'new']);
  });

  it('redrive a job that was run early without its delay', async () => {
    const reports = trackedQueue(kit);
    const bus = await started(kit, 'worker');
    let runs = 0;
    bus.work(reports, (input) => (++runs === 1 ? Promise.reject(new Reject('not yet')) : input));
    const job = bus.job(reports, (await bus.enqueue(reports, 'a', { delayMs: HOUR_MS })).id);
    expect(await job.runNow()).toBe(true);
    await expect(job.result()).rejects.toMatchObject({ code: 'JOB_FAILED' });
    await bus.deadLetters(`${reports.name}.workers`).redrive();
    expect(await job.result({ timeoutMs: WAIT_MS })).toBe('a');
  });

  it('fail a job that has expired, and run it after retry', async () => {
    const reports = trackedQueue(kit);
    const bus = await started(kit, 'worker');
    const job = bus.job(reports, (await bus.enqueue(reports, 'a', { expiresAt: new Date(1) })).id);
    bus.work(reports, (input) => input);
    await expect(job.result()).rejects.toMatchObject({ code: 'JOB_FAILED', details: { code: 'EXPIRED' } });
    expect(await job.retry()).toBe(true);
    expect(await job.result()).toBe('a');
  });
}

function describePartitionOwners(kit: Kit): void {
  it('move to a worker that owns partitions, with their delays, and their sender follows', async () => {
    const reports = trackedQueue(kit);
    const [api, worker] = await Promise.all([started(kit, 'api'), started(kit, 'worker')]);
    const dueMs = Date.now() + 500;
    await api.enqueue(reports, 'later', { id: 'later', at: new Date(dueMs) });
    const seen: number[] = [];
    const handler = worker.work(reports, (input) => (seen.push(Date.now()), input), { order: 'partition' });
    await atLeast(1, seen);
    expect(seen[0]).toBeGreaterThanOrEqual(dueMs);
    expect(handler.health().sharing).toBe('partitions');
    expect(await api.job(reports, 'later').result()).toBe('later');
  });

  it('keep each key in its partition when they move, although a sender does not notice', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { partitions: 4 });
    const [api, worker] = await Promise.all([started(kit, 'api'), started(kit, 'worker')]);
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    const send = (bus: Bus) => Promise.all(keys.map((key) => bus.enqueue(jobs, key, { key })));
    await send(api);
    const seen: string[] = [];
    await worker
      .work(jobs, (key, { partition }) => void seen.push(`${key} ${partition}`), { order: 'partition' })
      .ready();
    await Promise.all([send(api), send(worker)]);
    expect(new Set(await atLeast(3 * keys.length, seen)).size).toBe(keys.length);
  });

  it('reject a worker that owns partitions once a job has been leased', async () => {
    const reports = trackedQueue(kit);
    const bus = await started(kit, 'worker');
    const leasing = bus.work(reports, (input) => input);
    await bus.job(reports, (await bus.enqueue(reports, 'a')).id).result();
    await leasing.close(WAIT_MS);
    await expect(bus.work(reports, (input) => input, { order: 'partition' }).ready()).rejects.toMatchObject({
      code: 'UNSUPPORTED',
      message: expect.stringContaining("order: 'partition' needs partitions"),
    });
  });
}

function describeSchedules(kit: Kit): void {
  it('hold all schedules of a service, as one delayed job each, however many processes start', async () => {
    const service = kit.name('reports');
    const names = ['a', 'b', 'c'];
    const dueMs = Date.now() + HOUR_MS;
    const once = { text: 'in an hour', next: (ms: number) => (ms < dueMs ? dueMs : undefined) };
    const buses = [kit.bus(service), kit.bus(service)];
    for (const bus of buses) for (const name of names) bus.schedule(name, once, () => {});
    await Promise.all(buses.map((bus) => bus.start()));
    expect(await channelsUnder(buses[0]!, `${service}.`)).toEqual(['tl-schedules']);
    const stored = await (await kit.engine()).capabilities.jobs!.find(`${service}.tl-schedules`);
    expect((await stored!.stats()).counts).toMatchObject({ delayed: names.length, waiting: 0 });
  });

  it('skip the times of a schedule in every process while one runs it', async () => {
    const service = kit.name('reports');
    const [runs, finish] = [[] as number[], new Gate()];
    const buses = [kit.bus(service), kit.bus(service)];
    const handlers = buses.map((bus) =>
      bus.schedule('slow', every(1_000), ({ atMs }) => (runs.push(atMs), finish.passed)),
    );
    await Promise.all(buses.map((bus) => bus.start()));
    const skipped = (): number => handlers.reduce((sum, handler) => sum + (handler.health().skipped ?? 0), 0);
    await until('a time is skipped', () => skipped() >= 1, WAIT_MS);
    expect(runs).toHaveLength(1);
    const finishedMs = Date.now();
    finish.open();
    await atLeast(2, runs, 'runs');
    expect(runs[1]).toBeGreaterThan(finishedMs);
  });

  it('leave a schedule that has its own channel on the log-based store', async () => {
    const service = kit.name('reports');
    await (await kit.engine()).ensure([{ channel: `${service}.old.schedule`, partitions: 1, isWork: true }]);
    const bus = kit.bus(service);
    const handlers = ['old', 'new'].map((name) => bus.schedule(name, every(HOUR_MS), () => {}));
    await bus.start();
    expect(handlers.map((handler) => handler.health().sharing)).toEqual(['partitions', 'leases']);
  });
}
