// Which store a new queue gets, and the way from the job store to workers that own partitions.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, type Queue, type WorkOptions, every, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { type Logger, silentLogger } from '@trunkline/kernel';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { startBus } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 30_000;
const HOUR_MS = 3_600_000;

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

describe('on the broker', () => describeChoice(startBroker, true));
describeUnless(whyLeftOut('redis-server'), 'on Redis', () => describeChoice(startRedis, false));

function describeChoice(startServer: typeof startBroker, isBroker: boolean): void {
  let server: Awaited<ReturnType<typeof startServer>>;
  const buses: Bus[] = [];
  const ran: number[] = [];
  const cli = new TestCli(() => server.url);
  const OWNER: WorkOptions = isBroker ? { transactional: true } : { order: 'partition' };
  const migrate = (name: string) => cli.run(['queues', 'migrate', name, '--to', 'partitions', '--yes']);
  const migrateToStore = (name: string) => cli.output('queues', 'migrate', name, '--to', 'job-store');
  const stageOf = (name: string) => busInternals(buses[0]!).connection.engine.capabilities.jobs!.moves.stageOf(name);
  const numbers = (length: number) => Array.from({ length }, (_, at) => at);
  const hasRun = (jobs: readonly number[]) =>
    until('the jobs have run', () => jobs.every((job) => ran.includes(job)), WAIT_MS);

  async function start(jobStore = true, logger: Logger = silentLogger): Promise<Bus> {
    const engine = isBroker ? kafka({ brokers: [server.url], jobStore }) : redis({ url: server.url, jobStore });
    const bus = await startBus(engine, { service: 'shop', logger });
    buses.push(bus);
    return bus;
  }

  async function work(jobs: Queue<number>, options: WorkOptions = {}, jobStore = true): Promise<Bus> {
    const bus = await start(jobStore);
    await bus.work(jobs, (job) => void ran.push(job), options).ready();
    return bus;
  }

  beforeAll(async () => void (server = await startServer()));
  afterEach(async () => {
    await Promise.all(buses.splice(0).map((bus) => bus.close()));
    ran.length = 0;
  });
  afterAll(() => server.close());

  describe("from: 'latest'", () => {
    it('keeps a new queue in the job store, and skips nothing at a restart', async () => {
      const jobs = queue('restarted', json<number>());
      const sender = await start();
      await (await work(jobs, { from: 'latest' })).drain(WAIT_MS);
      await sender.enqueue(jobs, 1, { tenant: 'acme' });
      await work(jobs, { from: 'latest' });
      await hasRun([1]);
      expect(await stageOf(jobs.name)).toBe('stored');
    });

    it('skips a large backlog for workers that start together, but no delayed job', async () => {
      const jobs = queue('backlog', json<number>(), { tracked: true });
      const sender = await start();
      for (let round = 0; round < 9; round++) await Promise.all(numbers(1_000).map(() => sender.enqueue(jobs, 0)));
      await sender.enqueue(jobs, 1, { id: 'later', delayMs: HOUR_MS });
      await Promise.all(numbers(3).map(() => work(jobs, { from: 'latest' })));
      expect(await sender.job(jobs, 'later').runNow()).toBe(true);
      await hasRun([1]);
      expect({ ran, stage: await stageOf(jobs.name) }).toEqual({ ran: [1], stage: 'stored' });
    });

    it('skips nothing in any partition once a job has run', async () => {
      const jobs = queue('begun', json<number>(), { partitions: 4 });
      const [sender, first] = [await start(), await work(jobs)];
      await sender.enqueue(jobs, -1, { key: 'k' });
      await hasRun([-1]);
      await first.drain(WAIT_MS);
      await Promise.all(numbers(20).map((job) => sender.enqueue(jobs, job, { key: `k${job}` })));
      await work(jobs, { from: 'latest' });
      await hasRun(numbers(20));
      expect(ran).toHaveLength(21);
    });
  });

  it.each([
    ['stored', {}],
    ['log', { sharing: 'partitions' }],
  ] as const)('a relay without the contract creates a queue as its sender would: %s', async (stage, options) => {
    const jobs = queue(`relayed-${stage}`, json<number>(), { partitions: 3, ...options });
    const [sender, relay] = [await start(), await start()];
    expect(await relay.prepared.send([await sender.prepared.create(jobs, 1)])).toEqual([undefined]);
    const ranges = await busInternals(relay).connection.engine.capabilities.admin.offsetRanges(jobs.name);
    expect({ stage: await stageOf(jobs.name), partitions: ranges.length }).toEqual({ stage, partitions: 3 });
    const headers = await new Promise((resolve) => sender.work(jobs, (_, job) => resolve([...job.headers.keys()])));
    expect(headers).not.toContain('tl-queue');
  });

  it("a relay warns once if it must create a channel that may be an earlier release's queue", async () => {
    const jobs = queue('relayed-earlier', json<number>());
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (line: string) => void warnings.push(line) };
    const [sender, relay, other] = [await start(), await start(true, logger), await start(true, logger)];
    for (const [job, bus] of [relay, relay, other].entries()) {
      const { message } = await sender.prepared.create(jobs, job);
      const headers = new Map([...message.headers].filter(([name]) => name !== 'tl-queue'));
      expect(await bus.prepared.send([{ message: { ...message, headers } }])).toEqual([undefined]);
    }
    expect(warnings).toEqual([
      expect.stringMatching(/^relayed-earlier: .* log-based unless its first worker adopts it/),
    ]);
    await work(jobs);
    await hasRun(numbers(3));
    expect(await stageOf(jobs.name)).toBe('stored');
  });

  it('a reader that is deployed first leaves a queue to the job store', async () => {
    const jobs = queue('read-first', json<number>());
    const reader = await start();
    await reader.onJobFailed(jobs, () => {}).ready();
    for await (const _ of reader.history(jobs)) ran.push(0);
    await (await start()).enqueue(jobs, 1);
    expect(await stageOf(jobs.name)).toBe('stored');
  });

  it('queues migrate --to job-store rejects what is not a queue', async () => {
    const jobs = queue('urgent', json<number>(), { priorities: true });
    await start();
    await (await work(jobs, {}, false)).drain(WAIT_MS);
    for (const name of ['urgent.high', 'urgent.workers.dead'])
      await expect(migrateToStore(name)).rejects.toThrow('it is not a queue');
    await expect(migrateToStore('missing')).rejects.toThrow('missing');
    expect(await stageOf('urgent.high')).toBe('log');
  });

  describe('queues migrate --to partitions', () => {
    it.each([1, 3])('runs each job of %i partition(s) once, whenever it is sent', async (partitions) => {
      const jobs = queue(`charges-${partitions}`, json<number>(), { partitions });
      const sender = await start();
      let sent = 0;
      const send = (count: number) =>
        Promise.all(numbers(count).map((at) => sender.enqueue(jobs, sent++, { key: `k${at}` })));
      // The send moves through the command's duration, until it comes too late to stop the migration.
      for (let delayMs = 10, isMigrated = false; !isMigrated; delayMs *= 2) {
        const worker = await work(jobs);
        await send(6);
        await hasRun(numbers(sent));
        await worker.drain(WAIT_MS);
        const sending = new Promise((resolve) => setTimeout(resolve, delayMs)).then(() => send(6));
        const [{ code, stderr }] = await Promise.all([migrate(jobs.name), sending]);
        isMigrated = code === 0;
        if (!isMigrated) expect(stderr).toMatch(/it has (unfinished jobs|workers)/);
      }
      await work(jobs, OWNER);
      await send(6);
      await hasRun(numbers(sent));
      expect(ran.toSorted((a, b) => a - b)).toEqual(numbers(sent));
      expect((await migrate(jobs.name)).stdout).toContain('nothing to migrate');
    });

    it('rejects workers, delayed jobs and schedules, and asks before it drops finished jobs', async () => {
      const jobs = queue('busy', json<number>(), { tracked: true });
      const [sender, worker] = [await start(), await work(jobs)];
      expect((await migrate(jobs.name)).stderr).toContain('it has workers');
      await worker.drain(WAIT_MS);
      await sender.enqueue(jobs, 1, { id: 'a', delayMs: HOUR_MS });
      expect((await migrate(jobs.name)).stderr).toContain('it has unfinished jobs');
      await sender.job(jobs, 'a').cancel();
      await sender.schedules(jobs).set('yearly', { recurrence: every(900 * HOUR_MS), payload: 2 });
      expect((await migrate(jobs.name)).stderr).toContain('stored schedules');
      await sender.schedules(jobs).delete('yearly');
      expect((await cli.run(['queues', 'migrate', jobs.name, '--to', 'partitions'])).stderr).toContain('--yes');
      expect((await migrate(jobs.name)).stdout).toContain('migrated busy');
      await work(jobs, OWNER);
      await sender.enqueue(jobs, 3, { id: 'b' });
      await hasRun([3]);
      await sender.job(jobs, 'b').result();
      expect(ran).toEqual([3]);
    });

    it('repeats no job, and reuses their ids, when the queue is migrated back', async () => {
      const jobs = queue('returned', json<number>(), { tracked: true });
      for (const [job, options] of [{}, OWNER, {}].entries()) {
        if (options === OWNER) expect(await migrate(jobs.name)).toMatchObject({ code: 0 });
        if (job === 2) expect(await migrateToStore(jobs.name)).toContain('migrated returned to the job store');
        const [observer, worker] = [await start(), await work(jobs, options)];
        await worker.enqueue(jobs, job, { id: 'a' });
        await observer.job(jobs, 'a').result();
        await worker.drain(WAIT_MS);
      }
      expect(ran).toEqual([0, 1, 2]);
    });

    it('is noticed by a process that only sends', async () => {
      const jobs = queue('noticed', json<number>(), { tracked: true });
      const sender = await start();
      await sender.job(jobs, (await sender.enqueue(jobs, 1)).id).cancel();
      // The broker notifies a sender only while its queue is untouched.
      const later = await start();
      await later.backlog(jobs);
      expect((await migrate(jobs.name)).code).toBe(0);
      const isRejected = () =>
        later.enqueue(jobs, 2, { tenant: 'acme' }).then(
          () => false,
          (error: Error) => error.message.includes('needs the job store'),
        );
      await until('the sender to use the log-based store', isRejected, WAIT_MS);
    });

    if (!isBroker) {
      it('deletes the output of finished jobs', async () => {
        const jobs = queue('streamed', json<number>(), { tracked: true, output: json<number>() });
        const keys = () =>
          (server as Awaited<ReturnType<typeof startRedis>>).cli('keys', '*{streamed/0}:jobs:output:*').trim();
        const bus = await start();
        bus.work(jobs, (job, message) => message.emit(job));
        await bus.job(jobs, (await bus.enqueue(jobs, 1)).id).result();
        await bus.drain(WAIT_MS);
        expect(keys()).not.toBe('');
        expect({ code: (await migrate(jobs.name)).code, keys: keys() }).toEqual({ code: 0, keys: '' });
      });

      it('takes back a moved queue with priorities and tracked jobs, while its senders keep running', async () => {
        const jobs = queue('moved-tracked', json<number>(), { tracked: true, priorities: true, partitions: 2 });
        const sender = await start();
        const runAll = async (from: number, bus: Bus) => {
          await bus.enqueue(jobs, from, { id: 'a', priority: 'high' });
          await bus.enqueue(jobs, from + 1, { id: `b${from}`, delayMs: 50 });
          await Promise.all(['a', `b${from}`].map((id) => bus.job(jobs, id).result()));
        };
        const first = await work(jobs, {}, false);
        await runAll(0, sender);
        await sender.enqueue(jobs, -1, { id: 'imported', delayMs: HOUR_MS });
        await first.drain(WAIT_MS);
        await migrateToStore(jobs.name);
        const mover = await work(jobs);
        const later = await start();
        await runAll(2, later);
        await mover.drain(WAIT_MS);
        expect((await migrate(jobs.name)).stderr).toContain('it has unfinished jobs');
        await sender.job(jobs, 'imported').cancel();
        expect(await migrate(jobs.name)).toMatchObject({ code: 0, stderr: '' });

        const owner = await work(jobs, OWNER);
        // Both have cached the settings of a moved queue.
        for (const bus of [sender, later])
          expect(await busInternals(bus).connection.engine.capabilities.jobs!.find(jobs.name)).toBeUndefined();
        expect(await owner.job(jobs, 'imported').status()).toBeUndefined();
        await runAll(4, owner);
        await Promise.all([sender.enqueue(jobs, 6), later.enqueue(jobs, 7)]);
        await hasRun(numbers(8));
        expect(ran.toSorted((a, b) => a - b)).toEqual(numbers(8));
        expect(owner.health().status).toBe('up');
      });
    }

    it('takes back a queue that has moved to the job store', async () => {
      const jobs = queue('moved', json<number>(), { partitions: 2 });
      const sender = await start(false);
      for (const job of [0, 1]) {
        if (job === 1) await migrateToStore(jobs.name);
        const worker = await work(jobs, {}, job === 1);
        await sender.enqueue(jobs, job, { key: 'k' });
        await hasRun([job]);
        await worker.drain(WAIT_MS);
      }
      expect(await migrate(jobs.name)).toMatchObject({ code: 0, stderr: '' });
      await work(jobs, OWNER);
      await sender.enqueue(jobs, 2, { key: 'k' });
      await hasRun([2]);
      expect(ran).toEqual([0, 1, 2]);
    });
  });
}
