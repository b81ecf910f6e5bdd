// `trunkline queues import-bullmq`, from queues that the real BullMQ has filled.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, allKinds, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaClient, kafka } from '@trunkline/engine-kafka';
import { importBullMq, redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { FlowProducer, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { startBus } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;
const ODD_IDS = ['a:b:c', '{tag} x/y', '<b>"ü"</b>😀', 'line\nbreak\u0000', '007', '__proto__'];
const ODD_NAMES = ['send:mail', '{x}', '<img src=x>', '日本語 😀', '__proto__', ' '];

async function startBroker(set: Record<string, string> = {}) {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0', set });
  return { url: broker.bootstrap, close: () => broker.close() };
}

describeUnless(whyLeftOut('redis-server'), 'importing from BullMQ', () => {
  describe('into the broker', () => imports(startBroker, true));
  describe('into Redis', () => imports(startRedis, false));

  it('without the right to its lock, the command warns and imports, and importBullMq names the right', async () => {
    const old = await startRedis();
    const broker = await startBroker({
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    });
    const bus = await startBus(kafka({ brokers: [broker.url] }), { service: 'shop' });
    const source = new Queue('mail', { connection: { host: '127.0.0.1', port: Number(new URL(old.url).port) } });
    try {
      const { acls } = bus.native(KafkaClient).admin();
      const group = { resourceType: 'group', resourceName: 'mail.tl-imports', patternType: 'literal' } as const;
      (await acls.create([{ ...group, principal: 'User:*', host: '*', operation: 'all', permission: 'deny' }])).check();
      await until('the ACL applies', async () => (await acls.describe(group)).length === 1, WAIT_MS);
      await source.add('job', 1);
      const Mail = queue('mail', json(), { tracked: true });
      const error = await importBullMq(bus, Mail, { from: old.url }).catch(String);
      const command = ['queues', 'import-bullmq', 'mail', '--from', old.url, '--yes'];
      const advice = expect.stringContaining('Read on the group mail.tl-imports');
      expect(await new TestCli(() => broker.url).run(command)).toMatchObject({ code: 0, stderr: advice });
      expect(error).toEqual(advice);
      expect(await bus.jobs(Mail).counts()).toMatchObject({ waiting: 1 });
    } finally {
      await Promise.all([source.close(), bus.close()]);
      await Promise.all([broker.close(), old.close()]);
    }
  });
});

function imports(startServer: () => ReturnType<typeof startBroker>, isBroker: boolean) {
  let [server, old] = [] as Awaited<ReturnType<typeof startServer>>[];
  let client: Redis;
  let app: Bus;
  const opened: { close(): Promise<unknown> }[] = [];
  const cli = new TestCli(() => server.url);
  const connect = (jobStore = true) =>
    isBroker ? kafka({ brokers: [server.url], jobStore }) : redis({ url: server.url, jobStore });
  const options = () => ({ connection: { host: '127.0.0.1', port: Number(new URL(old.url).port) } });
  const keep = <T extends (typeof opened)[number]>(each: T) => (opened.push(each), each);
  const bull = (name: string, more = {}) => keep(new Queue(name, { ...options(), ...more }));
  const run = (name: string, ...args: string[]) =>
    cli.run(['queues', 'import-bullmq', name, '--from', old.url, '--yes', '-o', 'json', ...args]);
  const report = async (name: string, ...args: string[]) => {
    const { code, stdout, stderr } = await run(name, ...args);
    if (stdout === '') throw new Error(stderr);
    return { code, ...JSON.parse(stdout) };
  };
  const writes = async () => /rdb_changes_since_last_save:\d+/.exec(await client.info('persistence'))![0];

  const tracked = (name: string, more = {}) => queue(name, json(), { tracked: true, concurrency: 1, ...more });
  const [Names, Order, Left, Merged, Retries] = ['names', 'order', 'left', 'merged', 'retries'].map((name) =>
    tracked(name),
  );
  const Levels = tracked('levels', { priorities: 3 });
  const listed = async (target: typeof Names) =>
    (await app.jobs(target).list({ order: 'oldest', payload: true, limit: 1_000 })).jobs;

  beforeAll(async () => {
    [server, old] = await Promise.all([startServer(), startRedis()]);
    client = new Redis(old.url);
    app = await startBus(connect(), { service: 'shop', announcements: { intervalMs: 200 } });
    app.declare([Names, Order, Left, Merged, Retries, Levels, queue('plain', json())]);
    await Promise.all([Names, Order, Left, Merged, Retries, Levels].map((each) => app.jobs(each).counts()));
    await app.enqueue(queue('plain', json()), 1);
  }, WAIT_MS);

  afterAll(async () => {
    for (const each of opened) await each.close();
    client?.disconnect();
    await app?.close();
    await Promise.all([server?.close(), old?.close()]);
  }, WAIT_MS);

  it('keeps ids, names, data and due times, and writes nothing to the source', async () => {
    const source = bull('old names', { prefix: '{app}' });
    const jobs = [];
    for (const [at, jobId] of ODD_IDS.entries())
      jobs.push(await source.add(ODD_NAMES[at], { at, text: jobId }, { jobId, delay: at < 3 ? 0 : at * HOUR_MS }));
    for (const name of ODD_NAMES) Names.jobKind(name, json());
    const args = ['--from-queue', 'old names', '--from-prefix', '{app}'];
    const before = await writes();
    expect(await report('names', ...args, '--dry-run')).toMatchObject({ code: 0, dryRun: true, imported: 6 });
    expect(await listed(Names)).toEqual([]);
    const kinds = ODD_NAMES.map((kind) => ({ kind, jobs: 1 }));
    expect(await report('names', ...args)).toMatchObject({ code: 0, imported: 6, delayed: 3, kinds });
    expect(await listed(Names)).toEqual(
      jobs.map(({ id, name, data, timestamp, delay }) => ({
        id,
        kind: name,
        payload: data,
        state: delay ? 'delayed' : 'waiting',
        attempt: 0,
        maxAttempts: 15,
        times: { enqueuedAtMs: timestamp, ...(delay && { dueAtMs: timestamp + delay }) },
      })),
    );
    expect(await report('names', ...args)).toMatchObject({ code: 0, imported: 0, alreadyImported: 6 });
    expect(await writes()).toBe(before);
  });

  it('runs jobs in the order that BullMQ would, and never again after they were cleaned', async () => {
    const source = bull('order');
    await source.add('job', 'overdue', { delay: 1, timestamp: Date.now() - HOUR_MS });
    const optionsOf = (at: number) => ({ priority: [0, 7, 0, 2_000_000, 1][at % 5], lifo: at % 100 === 0 });
    await source.addBulk(Array.from({ length: 450 }, (_, at) => ({ name: 'job', data: at, opts: optionsOf(at) })));
    await source.pause();
    await source.add('job', 'while paused');
    expect(await report('order', '--no-kinds')).toMatchObject({ code: 0, imported: 452, kinds: [] });
    const [ours, theirs] = [[], []] as unknown[][];
    const handler = app.work(Order, (data) => void ours.push(data));
    await source.resume();
    const worker = new Worker('order', async ({ data }) => void theirs.push(data), options());
    await until('both have run them', () => ours.length === 452 && theirs.length === 452, WAIT_MS).finally(() =>
      worker.close(),
    );
    expect(ours).toEqual(theirs);

    await source.add('job', 'later', { jobId: 'reused' });
    const finishAndClean = async (count: number) => {
      await until('they have finished', async () => (await app.jobs(Order).counts()).completed === count, WAIT_MS);
      await app.jobs(Order).clean({ state: 'completed' });
    };
    expect(await report('order', '--no-kinds')).toMatchObject({ imported: 1 });
    await finishAndClean(453);
    expect(await report('order', '--no-kinds')).toMatchObject({ imported: 0, alreadyImported: 1 });
    expect(await report('order', '--no-kinds', '--again', '--dry-run')).toMatchObject({ imported: 1 });
    await source.remove('reused');
    await source.add('job', 'another', { jobId: 'reused' });
    expect(await report('order', '--no-kinds')).toMatchObject({ imported: 1, alreadyImported: 0 });
    await finishAndClean(1);
    expect(ours.slice(452)).toEqual(['later', 'another']);
    await handler.close(WAIT_MS);
  });

  it('maps priorities to levels, and keeps the mapping in later runs', async () => {
    const source = bull('levels');
    await app.enqueue(Levels, 'own', { id: 'own' });
    for (const priority of [50, 0, 10]) await source.add('job', priority, { priority, jobId: `p${priority}` });
    await until('it is announced', async () => (await report('levels', '--dry-run')).priorities.length === 3, WAIT_MS);
    expect((await run('levels', '--priority', '10=4')).stderr).toContain('levels has the priorities 1 to 3');
    await report('levels');
    await source.add('job', 99, { priority: 99, jobId: 'p99' });
    await source.add('job', 10, { priority: 10, jobId: 'p10 later', delay: HOUR_MS });
    await report('levels');
    expect(Object.fromEntries((await listed(Levels)).map(({ id, priority }) => [id, priority ?? 'lowest']))).toEqual({
      own: 'lowest',
      p0: 1,
      p10: 2,
      p50: 'lowest',
      p99: 'lowest',
      'p10 later': 2,
    });
  });

  it('reports what it leaves, and waits until the workers of BullMQ cannot take jobs', async () => {
    const source = bull('left');
    const worker = keep(new Worker('left', null, options()));
    await source.addBulk(['failed', 'active'].map((name) => ({ name, data: {} })));
    await (await worker.getNextJob('b')).moveToFailed(new Error('no'), 'b', false);
    await worker.getNextJob('c');
    await keep(new FlowProducer(options())).add({
      name: 'ready',
      queueName: 'left',
      children: [{ name: 'done', queueName: 'left' }],
    });
    await (await worker.getNextJob('a')).moveToCompleted(1, 'a', false);
    await keep(new FlowProducer(options())).add({
      name: 'parent',
      queueName: 'left',
      children: [{ name: 'child', queueName: 'left' }],
    });
    await source.upsertJobScheduler('nightly', { pattern: '0 3 * * *' });
    await source.add('job', {}, { jobId: 'x'.repeat(257) });
    await source.add('é'.repeat(129), {}, { jobId: 'long name' });
    await source.add('job', 'x'.repeat(20_000_000), { jobId: 'large' });
    await source.add('job', {}, { jobId: 'fine' });
    expect(await run('left')).toMatchObject({ code: 1, stderr: expect.stringContaining('has connected workers') });
    await source.pause();
    expect(await report('left')).toMatchObject({
      code: 1,
      imported: 1,
      left: { active: 1, failed: 1, completed: 1, flowJobs: 3, repeatableJobs: 1, schedulers: 1 },
      rejected: [
        { id: 'x'.repeat(257), reason: expect.stringContaining('1 to 256 characters') },
        { id: 'long name', reason: expect.stringContaining('1 to 256 bytes') },
        { id: 'large', reason: expect.stringContaining('exceeds the limit') },
      ],
    });
    expect(await listed(Left)).toMatchObject([{ id: 'fine' }]);
    const { stdout } = await cli.run(['queues', 'import-bullmq', 'left', '--dry-run'], {
      env: { TRUNKLINE_BULLMQ_URL: old.url },
    });
    expect(stdout).toContain('not copied: active: 1, failed: 1, completed: 1, in flows: 3, repeatable: 1');
  });

  it('rejects a job whose id belongs to another job, and imports it with a prefix', async () => {
    const timestamp = Date.now();
    await bull('first').add('job', 'first', { timestamp });
    await bull('second').addBulk(['twin', 'free'].map((data) => ({ name: 'job', data, opts: { timestamp } })));
    await report('merged', '--from-queue', 'first', '--no-kinds');
    const args = ['--from-queue', 'second', '--no-kinds'];
    expect(await report('merged', ...args)).toMatchObject({ code: 1, imported: 1, rejected: [{ id: '1' }] });
    expect(await report('merged', ...args, '--id-prefix', 'b-')).toMatchObject({ code: 0, imported: 1 });
    expect((await listed(Merged)).map(({ id, payload }) => [id, payload])).toEqual([
      ['1', 'first'],
      ['2', 'free'],
      ['b-1', 'twin'],
    ]);
  });

  it('gives a job the attempts that it has left', async () => {
    await bull('retries').add('job', {}, { attempts: 3, backoff: { type: 'fixed', delay: 5 } });
    const worker = new Worker('retries', null, options());
    await (await worker.getNextJob('a')).moveToFailed(new Error('no'), 'a', false);
    await worker.close();
    await until('it is imported', async () => (await run('retries', '--no-kinds')).code === 0, WAIT_MS);
    app.work(Retries, () => Promise.reject(new Error('still no')));
    await expect(app.job(Retries, '1').result()).rejects.toThrow('still no');
    expect(await app.job(Retries, '1').status()).toMatchObject({ attempt: 2 });
  });

  it('importBullMq runs each job once when several instances start together and keep no finished jobs', async () => {
    const numbers = Array.from({ length: 900 }, (_, at) => at);
    await bull('start-up').addBulk(numbers.map((data) => ({ name: data % 2 ? 'odd' : 'even', data })));
    const StartUp = tracked('start-up', { keepFinishedCount: 0, concurrency: 50 });
    for (const kind of ['odd', 'even']) StartUp.jobKind(kind, json<number>());
    const runs: number[] = [];
    const instances = await Promise.all(
      [1, 2, 3].map(async () => keep(await startBus(connect(), { service: 'wiki' }))),
    );
    const importAll = () => Promise.all(instances.map((bus) => importBullMq(bus, StartUp, { from: old.url })));
    for (const bus of instances) bus.work(allKinds<number>(StartUp), (number) => void runs.push(number));
    const imported = [...(await importAll()), ...(await importAll())].map((each) => each?.imported);
    expect(imported.filter((count) => count !== 0)).toEqual([900]);
    await until('all have run', () => new Set(runs).size === numbers.length, WAIT_MS);
    expect(runs.toSorted((a, b) => a - b)).toEqual(numbers);
  });

  it('importBullMq creates the queue, and copies the job of a worker that has died', async () => {
    await bull('stalled').addBulk(['interrupted', 'next'].map((data) => ({ name: 'job', data })));
    const worker = new Worker('stalled', null, { ...options(), lockDuration: 50, skipStalledCheck: true });
    await worker.getNextJob('a');
    await worker.close(true);
    await until('its lock has expired', async () => (await client.exists('bull:stalled:1:lock')) === 0, WAIT_MS);
    const Stalled = tracked('stalled');
    expect(await importBullMq(app, Stalled, { from: { url: old.url } })).toMatchObject({
      kinds: [],
      left: { active: 0 },
    });
    expect((await listed(Stalled)).map(({ payload }) => payload)).toEqual(['interrupted', 'next']);
  });

  it('reports the keepLastIfActive successor of a job whose worker has crashed', async () => {
    const source = bull('synced');
    const once = (id: string) => ({ deduplication: { id, keepLastIfActive: true } });
    await source.add('job', 'first', once('shop'));
    const worker = new Worker('synced', null, { ...options(), lockDuration: 50, skipStalledCheck: true });
    await worker.getNextJob('a');
    await source.add('job', 'successor', once('shop'));
    await source.add('job', 'alone', once('other shop'));
    await worker.close(true);
    await until('its lock has expired', async () => (await client.exists('bull:synced:1:lock')) === 0, WAIT_MS);
    await app.enqueue(tracked('synced'), 'existing');
    const { stderr } = await run('synced');
    expect(stderr.match(/job \S+ of \S+ has a successor/g)).toEqual(['job "1" of bull:synced has a successor']);
    expect(stderr).not.toContain('priority of Bull');
  });

  it("reports that Bull's waiting jobs lose their priorities", async () => {
    // Bull inserts such a job into the list of waiting jobs, and also into a sorted set.
    await client.set('bull:legacy:id', 2);
    await client.hset('bull:legacy:1', { name: '__default__', data: '"usual"', opts: '{}', timestamp: 1, priority: 0 });
    await client.hset('bull:legacy:2', {
      name: '__default__',
      data: '"urgent"',
      opts: '{}',
      timestamp: 2,
      priority: 1,
    });
    await client.lpush('bull:legacy:wait', '2', '1');
    await client.zadd('bull:legacy:priority', 1, '2');
    await app.enqueue(tracked('legacy'), 'existing');
    expect((await run('legacy')).stderr).toContain('bull:legacy has 1 waiting jobs with a priority of Bull');
    const [, ...imported] = await listed(tracked('legacy'));
    expect(imported.map(({ id }) => id.at(-1))).toEqual(['2', '1']);
  });

  it('importBullMq does nothing on a new installation, and rejects invalid options', async () => {
    const Fresh = tracked('fresh');
    const importWith = (more: object) => importBullMq(app, Fresh, { from: old.url, ...more });
    expect(await importWith({})).toBeUndefined();
    await expect(importWith({ from: undefined })).rejects.toThrow('from must be the address');
    await expect(importWith({ from: options().connection })).rejects.toThrow('from has no option "host"');
    await expect(importWith({ dryRun: 'false' })).rejects.toThrow('dryRun must be of type boolean');
    await expect(importWith({ priorities: { 5: 2 } })).rejects.toThrow('levels from 1 to 1');
  });

  it('explains a wrong source or target', async () => {
    const earlier = await startBus(connect(false), { service: 'earlier' });
    await earlier.enqueue(tracked('on-log'), 1).finally(() => earlier.close());
    const error = async (name: string, ...args: string[]) => (await run(name, ...args)).stderr;
    expect(await error('on-log')).toMatch(/needs a queue of the job store.*Apache Kafka.*UNSUPPORTED/);
    expect(await error('plain')).toContain('plain is not a tracked queue');
    expect(await error('names', '--from-queue', 'typo')).toContain('there is no BullMQ queue bull:typo');
    expect(await error('names', '--from', 'localhost')).toContain('--from must be redis://');
    const denied = await error('names', '--from', old.url.replace('//', '//nobody:secret@'));
    expect(denied).toMatch(/cannot connect to BullMQ's Redis.*WRONGPASS/);
    expect(denied).not.toContain('secret');
  });
}
