// The CLI and the standalone console on queues and schedules of the job store: new ones, and those that were moved there.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, type RegisteredHandler, Reject, every, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import type { GroupView } from '../../../../libs/console/src/cluster/api-types.js';
import type { Overview } from '../../../../libs/console/src/overview/api-types.js';
import type { QueueDetails, QueueList } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;
const Mail = queue('mail', json<string>(), { priorities: true });
const Reports = queue('reports', json<string>(), { tracked: true });
const YEARLY = every(365 * 24 * HOUR_MS);
const SCHEDULE = 'shop.cleanup.schedule';

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

for (const origin of ['new', 'moved'] as const) {
  describe(`${origin} queues on the broker`, () => tools(origin, startBroker, true));
  describeUnless(whyLeftOut('redis-server'), `${origin} queues on Redis`, () => tools(origin, startRedis, false));
}

// The tests build on each other.
function tools(origin: 'new' | 'moved', startServer: typeof startBroker, isBroker: boolean) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let app: Bus;
  let api: TestConsole;
  let workers: RegisteredHandler[];
  let onRun = (): unknown => undefined;
  const seen: string[] = [];
  const cli = new TestCli(() => server.url);
  const list = async <T>(...args: string[]) => (await cli.json(...args))[0] as T[];
  const failure = async (...args: string[]) => {
    const { code, stderr } = await cli.run([...args, '--yes']);
    expect(code).toBe(1);
    return stderr;
  };
  const connect = (jobStore = true) =>
    isBroker ? kafka({ brokers: [server.url], jobStore }) : redis({ url: server.url, jobStore });

  async function register(bus: Bus) {
    const schedule = bus.schedule('cleanup', YEARLY, () => onRun() as void);
    const all = [Mail, Reports].map((each) => bus.work(each, (job) => void seen.push(job), { concurrency: 1 }));
    await Promise.all([schedule, ...all].map((each) => each.ready()));
    return all;
  }

  beforeAll(async () => {
    server = await startServer();
    if (origin === 'moved') {
      const earlier = await startBus(connect(false), { service: 'shop' });
      await register(earlier);
      await Promise.all([earlier.enqueue(Mail, 'a'), earlier.enqueue(Mail, 'b', { priority: 'high' })]);
      await earlier.enqueue(Reports, 'c');
      await until('the jobs have run', () => seen.length === 3, WAIT_MS);
      await earlier.drain(WAIT_MS);
      for (const name of ['mail', 'reports', SCHEDULE])
        await cli.output('queues', 'migrate', name, '--to', 'job-store');
      seen.length = 0;
    }
    const engine = connect();
    app = await startBus(engine, {
      service: 'shop',
      announcements: { intervalMs: 500 },
    });
    workers = await register(app);
    const { moves } = engine.capabilities.jobs!;
    for (const name of ['mail', 'reports', ...(origin === 'moved' ? [SCHEDULE] : [])])
      await until(`${name} is in the store`, async () => (await moves!.stageOf(name)) === 'stored', WAIT_MS);
    api = await startTestConsole({ engine: connect() });
  }, 2 * WAIT_MS);

  afterAll(async () => {
    await api?.close();
    await app?.close();
    await server?.close();
  }, WAIT_MS);

  it('lists the schedule once, and pauses, drains and redrives it', async () => {
    const schedule = { schedule: 'shop.cleanup', workers: 1, nextMs: YEARLY.next(Date.now()) };
    await until('it is listed', async () => (expect(await list('schedules')).toMatchObject([schedule]), true), WAIT_MS);
    let fail: (() => void) | undefined;
    onRun = () => new Promise((_, reject) => (fail = () => reject(new Reject('no'))));
    await api.post(`/queues/${SCHEDULE}/run`, { confirm: true });
    await until('the run starts', () => fail !== undefined, WAIT_MS);
    expect(await failure('queues', 'drain', SCHEDULE, '--timeout', '3s')).toContain('did not finish');
    fail!();
    await cli.output('queues', 'drain', SCHEDULE);
    expect((await api.get<QueueList>('/queues')).schedules).toMatchObject([{ name: SCHEDULE, workers: 1 }]);
    await cli.output('queues', 'resume', SCHEDULE);
    let runs = 0;
    onRun = () => runs++;
    expect(await cli.json('dead', 'redrive', SCHEDULE, '--yes')).toMatchObject([{ redriven: 1 }]);
    await until('the run is repeated', () => runs === 1, WAIT_MS);
    expect(await list('schedules')).toMatchObject([{ ...schedule, lastMs: expect.any(Number) }]);
    expect(await failure('queues', 'purge', 'shop.tl-schedules')).toContain('is a schedule');
    expect(await failure('produce', 'shop.tl-schedules', '{}')).toContain('takes no jobs');
  });

  it('sends jobs as the bus does, and reads them back', async () => {
    await cli.output('queues', 'drain', 'mail');
    await app.enqueue(Mail, 'first', { key: 'k' });
    await cli.output('produce', 'mail', '"second"', '--key', 'k');
    await cli.output('produce', 'mail.high', '"urgent"');
    await cli.output('queues', 'resume', 'mail');
    await until('the jobs have run', () => seen.length === 3, WAIT_MS);
    expect(seen).toEqual(['urgent', 'first', 'second']);
    expect(await cli.json('tail', 'mail', '-n', '3')).toMatchObject(
      ['"first"', '"second"', '"urgent"'].map((value) => ({ value, partition: 0 })),
    );
  });

  it('sets, shows and removes the limits of a queue', async () => {
    const limits = async (...args: string[]) => (await cli.json('queues', 'limits', 'mail', ...args))[0];
    const rate = { count: 100, perMs: 60_000, global: true };
    await limits('--concurrency', '3', '--global-concurrency', '5');
    const stored = await limits('--rate', '100/1m', '--rate-scope', 'global', '--global-concurrency', 'none');
    expect(stored).toEqual({ concurrency: 3, rate });
    expect(await cli.output('queues', 'limits', 'mail')).toMatch(/rate\s+100 per 60000 ms, in all processes/);
    const isShown = async () => {
      const { stats, workers: announced } = await api.get<QueueDetails>('/queues/mail');
      expect({ limits: stats.limits, isPaused: stats.isPaused }).toEqual({ limits: stored, isPaused: false });
      return announced[0]?.concurrency === 3;
    };
    await until('the console shows them', isShown, WAIT_MS);
    expect(await limits('--clear')).toEqual({});
    await limits('--concurrency', '2');
    await api.post('/queues/mail/clear-limits', { confirm: true });
    expect(await limits()).toEqual({});
    expect((await cli.run(['queues', 'limits', 'mail', '--rate', '100'])).stderr).toContain('such as 100/1m');
    expect((await cli.run(['queues', 'limits', SCHEDULE])).stderr).toContain('is a schedule');
  });

  it('counts jobs, not offsets', async () => {
    for (const worker of workers) await worker.close(WAIT_MS);
    const beforeMs = Date.now();
    for (const job of ['x', 'y', 'z']) await app.enqueue(Mail, job);
    await cli.output('produce', 'mail', '"later"', '--delay', '1h');
    await app.enqueue(Reports, 'later', { id: 'later', delayMs: HOUR_MS });
    const common = { sharing: 'leases', workers: 0, delayed: 1, paused: false, dead: 0 };
    expect(await list('queues')).toEqual([
      { queue: 'mail', open: 3, ...common },
      { queue: 'reports', open: 0, ...common },
    ]);
    const check = async () => {
      const { queues } = await api.get<QueueList>('/queues');
      expect(queues).toMatchObject([
        { name: 'mail', unfinished: 3, delayed: 1, workers: 0, isTracked: false },
        { name: 'reports', unfinished: 0, delayed: 1, isTracked: true },
      ]);
      return queues[0]!;
    };
    expect((await until('the console shows them', check, WAIT_MS)).oldestAtMs).toBeGreaterThanOrEqual(beforeMs);
    expect(await api.get<GroupView>('/cluster/group?name=mail.workers')).toMatchObject({ lag: 3, memberCount: 0 });
    const { total } = await api.get<{ total: number }>('/cluster/groups');
    expect(await api.get('/cluster')).toMatchObject({ groups: total });
    const { problems } = await api.get<Overview>('/overview');
    expect(problems.filter(({ kind }) => kind === 'group-without-members')).toEqual([]);
  });

  if (isBroker)
    it('shows the workers as a group, which has no offsets to change', async () => {
      const groups = await list<{ group: string }>('groups', 'list');
      expect(groups.filter(({ group }) => group.endsWith('.workers'))).toEqual([
        { group: 'mail.workers', type: 'job-store', state: 'Empty', lag: 3 },
        { group: 'reports.workers', type: 'job-store', state: 'Empty', lag: 0 },
        { group: 'shop.tl-schedules.workers', type: 'job-store', state: 'Stable', lag: 0 },
      ]);
      expect(await cli.output('groups', 'describe', 'mail.workers')).toMatch(/^mail +0 +\d+ +\d+ +3 +none$/m);
      expect(await list('topics', 'list')).toContainEqual(expect.objectContaining({ topic: 'mail', messages: 4 }));
      const findings = await list<{ text: string }>('doctor');
      expect(findings.map(({ text }) => text).filter((text) => text.includes('no members'))).toEqual([
        'group mail.workers has no members and a lag of 3',
      ]);
      expect(await failure('groups', 'reset', 'mail.workers', '--to', 'latest')).toContain('has no offsets');
      expect(await failure('groups', 'delete', 'mail.workers')).toContain('has no offsets');
      const preview = api.get('/cluster/reset-preview?group=mail.workers&to=latest');
      await expect(preview).rejects.toMatchObject({ status: 409, message: expect.stringContaining('job store') });
    });

  it('takes, purges and inspects jobs, and does not migrate the queue', async () => {
    const taken = await cli.json('consume', 'mail', '--group', 'mail.workers', '--limit', '2', '--yes');
    expect(taken).toMatchObject([{ value: '"x"' }, { value: '"y"' }]);
    expect(await failure('jobs', 'list', 'mail')).toContain('mail is not a tracked queue');
    expect(await cli.json('queues', 'purge', 'mail', '--yes')).toEqual([{ queue: 'mail', discarded: 1 }]);
    expect(await list('jobs', 'list', 'reports', '--state', 'delayed')).toMatchObject([{ id: 'later' }]);
    expect(await cli.json('queues', 'purge', 'reports', '--yes')).toEqual([{ queue: 'reports', cancelled: 1 }]);
    expect(await list('queues')).toMatchObject([
      { open: 0, delayed: 1 },
      { open: 0, delayed: 0 },
    ]);
    expect(await failure('queues', 'migrate', 'mail', '--to', 'partitions')).toContain('is in the job store');
  });
}
