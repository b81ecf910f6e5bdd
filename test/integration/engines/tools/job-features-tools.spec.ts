// The CLI and the console's API on kinds, tenants, sets, stored schedules and output.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, Reject, every, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { type RunningCommand, TestCli } from '../../../../apps/cli/src/in-process.js';
import type { JobList, JobOutputPage, NamedPage, QueueDetails } from '../../../../libs/console/src/queues/api-types.js';
import { type TestConsole, startBus, startTestConsole } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;
const ODD = '<b>{a}:b/c&d=%2F 日本\u001b[31m😀';
const PRINTED = ODD.replace('\u001b', '\\u001b');
const Media = queue('media', json(), { tracked: true, priorities: 4 });
const Odd = Media.jobKind(ODD, json());
const Reports = queue('reports', json(), { tracked: true });
const Rows = Reports.jobKind('rows', json<number>(), { output: json() });
const Mail = queue('mail', json());
const YEARLY = every(365 * 24 * HOUR_MS);

async function startBroker() {
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  return { url: broker.bootstrap, close: () => broker.close() };
}

describe('on the broker', () => tools(startBroker, true));
describeUnless(whyLeftOut('redis-server'), 'on Redis', () => tools(startRedis, false));

// The tests build on each other.
function tools(startServer: typeof startBroker, isBroker: boolean) {
  let server: Awaited<ReturnType<typeof startServer>>;
  let app: Bus;
  let api: TestConsole;
  let watch: RunningCommand | undefined;
  const cli = new TestCli(() => server.url);
  const one = async (...args: string[]) => (await cli.json(...args))[0];
  const failure = async (...args: string[]) => {
    const { code, stderr } = await cli.run(args);
    expect(code).not.toBe(0);
    return stderr;
  };
  const get = <T>(path: string, params = {}) => api.get<T>(`/queues/${path}?${new URLSearchParams(params).toString()}`);
  const post = (path: string, body: object) => api.post(`/queues/${path}`, { ...body, confirm: true });
  const connect = (jobStore = true) =>
    isBroker ? kafka({ brokers: [server.url], jobStore }) : redis({ url: server.url, jobStore });

  beforeAll(async () => {
    server = await startServer();
    app = await startBus(connect(), { service: 'shop', announcements: { intervalMs: 200 } });
    await Promise.all([app.enqueue(Media, 0, { id: 'plain' }), app.jobs(Reports).counts(), app.backlog(Mail)]);
    api = await startTestConsole({ engine: connect() });
    const isAnnounced = async () => (await api.get<unknown[]>('/messages/contracts')).length === 3;
    await until('the contracts are announced', isAnnounced, WAIT_MS);
  }, WAIT_MS);

  afterAll(async () => {
    await watch?.interrupt(); // After a failed test, it would keep the process alive.
    await api?.close();
    await app?.close();
    await server?.close();
  }, WAIT_MS);

  it('sends, lists and shows jobs with a kind, priority, tenant and set', async () => {
    const names = { kind: ODD, tenant: ODD, set: ODD };
    const flags = Object.entries(names).flatMap(([name, value]) => [`--${name}`, value]);
    const { id } = await one('produce', 'media', '1', ...flags, '--priority', '2', '--delay', '1h');
    const { jobId } = await api.post('/messages/send', { contract: 'media', payload: '2', ...names, priority: 3 });
    const lowest = await one('produce', 'media', '3', '--priority', '4', '--tenant', 'other');
    const expected = [
      { id, ...names, priority: 2, state: 'delayed', payload: 1 },
      { id: jobId, ...names, priority: 3, state: 'waiting', payload: 2 },
    ];
    expect((await app.jobs(Media).list({ kind: Odd, order: 'oldest', payload: true })).jobs).toMatchObject(expected);
    expect(await app.job(Media, lowest.id).status()).not.toHaveProperty('priority');
    for (const name of Object.keys(names)) {
      const ids = (jobs: { id: string }[]) => new Set(jobs.map((job) => job.id));
      expect(ids(await one('jobs', 'list', 'media', `--${name}`, ODD))).toEqual(ids(expected));
      expect(ids((await get<JobList>('media/jobs', { [name]: ODD })).jobs)).toEqual(ids(expected));
    }
    expect(await cli.output('jobs', 'list', 'media')).toContain(`${PRINTED}         2  ${PRINTED}  ${PRINTED}`);
    expect(await cli.output('jobs', 'show', 'media', id)).toContain(
      `priority         2\ntenant           ${PRINTED}\n`,
    );
    expect(await failure('produce', 'media', '1', '--priority', '5')).toContain('the priorities 1 to 4');
    expect(await failure('produce', 'mail', '1', '--priority', '1')).toContain('mail has no priorities');
    expect(await failure('produce', 'mail', '1', '--set', 'a')).toContain('not a tracked queue');
    expect(await failure('produce', 'media', '1', '--tenant', 'é'.repeat(129))).toContain('1 to 256 bytes');
    await expect(get('media/jobs', { set: 'é'.repeat(129) })).rejects.toMatchObject({ status: 400 });
  });

  it('limits, pauses, resumes and purges a tenant', async () => {
    const tenant = app.tenant(Media, ODD);
    const rate = { count: 5, perMs: 1_000 };
    await cli.output('tenants', 'limits', 'media', ODD, '--weight', '3', '--concurrency', '2', '--rate', '5/1s');
    await cli.output('tenants', 'limits', 'media', ODD, '--concurrency', 'none');
    await cli.output('tenants', 'pause', 'media', ODD);
    const status = await tenant.status();
    expect(status).toMatchObject({ isPaused: true, counts: { delayed: 1, waiting: 1 } });
    expect(status.limits).toEqual({ weight: 3, rate });
    expect(await one('tenants', 'list', 'media', '--limit', '1')).toEqual([status]);
    expect(await one('tenants', 'list', 'media', '--after', ODD)).toMatchObject([{ name: 'other' }]);
    await cli.output('tenants', 'resume', 'media', ODD);
    await post('media/tenant/limits', { tenant: ODD, concurrency: 7, rateCount: 5, ratePerMs: 1_000 });
    expect(await tenant.status()).toEqual({ ...status, isPaused: false, limits: { concurrency: 7, rate } });
    await post('media/tenant/pause', { tenant: ODD });
    expect(await get('media/tenants')).toMatchObject({ items: [{ name: ODD, settings: { isPaused: true } }, {}] });
    await api.post('/queues/media/tenant/resume', { tenant: ODD });
    expect(await tenant.status()).toMatchObject({ isPaused: false });
    for (const body of [{ weight: 0 }, { rateCount: 1 }, { tenant: '\ud800' }, { tenant: '' }])
      await expect(post('media/tenant/limits', { tenant: ODD, ...body })).rejects.toMatchObject({ status: 400 });

    expect(await failure('tenants', 'purge', 'media', 'other')).toContain('pass --yes');
    expect(await one('tenants', 'purge', 'media', 'other', '--yes')).toMatchObject({ cancelled: 1 });
    await Promise.all([ODD, 'kept'].map((name) => app.enqueue(Mail, 1, { tenant: name })));
    expect(await post('mail/tenant/purge', { tenant: ODD })).toEqual({ cancelled: 1 });
    expect(await one('tenants', 'list', 'mail')).toMatchObject([{ name: 'kept' }]);
  });

  it('stores the limits of all tenants', async () => {
    const limits = { tenantConcurrency: 2, tenantRate: { count: 10, perMs: 60_000 } };
    expect(await one('queues', 'limits', 'mail', '--tenant-concurrency', '2', '--tenant-rate', '10/1m')).toEqual(
      limits,
    );
    const isShown = async () => (expect((await get<QueueDetails>('mail')).stats.limits).toEqual(limits), true);
    await until('the console shows them', isShown, WAIT_MS);
    expect(await cli.output('queues', 'limits', 'mail', '--tenant-rate', 'none')).toMatch(
      /VALUE\ntenant concurrency +2\n$/,
    );
  });

  it('lists and cancels sets, and cleans their jobs', async () => {
    await app.enqueue(Media, 1, { set: 'second' });
    const status = await app.jobSet(Media, ODD).status();
    expect(await one('sets', 'show', 'media', ODD)).toEqual(status);
    expect(await one('sets', 'list', 'media')).toMatchObject([status, { name: 'second' }]);
    expect(await get('media/sets', { after: ODD })).toMatchObject({ items: [{ name: 'second' }], hasMore: false });
    expect(await failure('sets', 'cancel', 'media', 'typo', '--yes')).toContain('media has no set "typo"');
    await expect(post('media/set/cancel', { set: 'typo' })).rejects.toMatchObject({ status: 404 });
    expect(await failure('sets', 'cancel', 'media', ODD)).toContain('pass --yes');
    expect(await one('sets', 'cancel', 'media', ODD, '--yes')).toMatchObject({ cancelled: 2 });

    const clean = ['jobs', 'clean', 'media', '--state', 'cancelled'];
    expect(await failure(...clean)).toContain('pass --yes');
    expect(await one(...clean, '--older-than', '1h', '--yes')).toMatchObject({ removed: 0 });
    expect(await one(...clean, '--yes')).toMatchObject({ removed: 3 });
    expect(await post('media/set/cancel', { set: 'second' })).toEqual({ cancelled: 1 });
    expect(await post('media/clean', { state: 'cancelled' })).toEqual({ removed: 1 });
    expect(await one('jobs', 'list', 'media')).toMatchObject([{ id: 'plain' }]);
  });

  it('lists, shows and deletes stored schedules', async () => {
    const ids = Array.from({ length: 30 }, (_, at) => `flow-${at + 10}`);
    await Promise.all(ids.map((id) => app.schedules(Media).set(id, { recurrence: YEARLY, payload: id })));
    await app.schedules(Odd).set(ODD, { recurrence: YEARLY, payload: { a: 1 }, tenant: 'shop' });
    const common = { recurrence: YEARLY.text, nextRunAtMs: YEARLY.next(Date.now()), kind: ODD, tenant: 'shop' };
    expect(await one('schedules', 'list', 'media', '--limit', '1')).toEqual([{ id: ODD, ...common }]);
    expect(await one('schedules', 'show', 'media', ODD)).toEqual({ id: ODD, ...common, payload: '{"a":1}' });
    expect(await get('media/schedule', { id: ODD })).toMatchObject({ ...common, payload: { format: 'json' } });
    const first = await get<NamedPage<{ name: string }>>('media/schedules');
    const second = await get<typeof first>('media/schedules', { after: first.items.at(-1).name });
    expect([...first.items, ...second.items].map(({ name }) => name)).toEqual([ODD, ...ids]);
    expect(await failure('schedules', 'delete', 'media', ODD)).toContain('pass --yes');
    await cli.output('schedules', 'delete', 'media', ODD, '--yes');
    await post('media/schedule/delete', { id: ids[0] });
    expect((await app.schedules(Media).list()).items.map(({ id }) => id)).toEqual(ids.slice(1));
    expect(await failure('schedules', 'show', 'media', ODD)).toContain('has no stored schedule');
    await expect(post('media/schedule/delete', { id: ODD })).rejects.toMatchObject({ status: 404 });
  });

  it('prints and follows the output of a job', async () => {
    let finish: () => void;
    const mayFinish = new Promise<void>((resolve) => (finish = resolve));
    app.work(Rows, async (count, { emit }) => {
      if (count === 0) throw new Reject('no rows');
      await Promise.all(Array.from({ length: count }, (_, at) => emit(at)));
      await mayFinish;
      await emit('last');
    });
    await app.enqueue(Rows, 1_010, { id: ODD });
    watch = cli.start(['jobs', 'watch', 'reports', ODD, '-o', 'json']);
    await until('it has printed the output so far', () => watch.stdout().includes('"1009"'), WAIT_MS);
    const values = Array.from({ length: 1_010 }, (_, at) => String(at));
    expect(await cli.output('jobs', 'output', 'reports', ODD)).toBe(`${values.join('\n')}\n`);
    const page = async (params = {}) =>
      (await get<JobOutputPage>('reports/job-output', { id: ODD, ...params })).items.map(({ payload }) => payload.text);
    expect(await page()).toEqual(values.slice(-25));
    expect(await page({ from: 5 })).toEqual(values.slice(5, 30));
    expect(await page({ from: 5_000 })).toEqual([]);
    finish();
    const { code, stdout } = await watch.result;
    const events = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const outputs = events.filter(({ type }) => type === 'output');
    expect({ code, values: outputs.map(({ value }) => value) }).toEqual({ code: 0, values: [...values, '"last"'] });
    const rest = await cli.output('jobs', 'watch', 'reports', ODD, '--after', outputs.at(-2).cursor);
    expect(rest).toBe('output    "last"\nstate     completed, attempt 1\n');
    await app.enqueue(Rows, 0, { id: 'empty' });
    expect(await failure('jobs', 'watch', 'reports', 'empty')).toContain('job "empty" failed');
    expect(await failure('jobs', 'output', 'reports', 'typo')).toContain('reports has no job typo');
  });

  it('requires a confirmation, and changes nothing in read-only mode', async () => {
    const readOnly = await startTestConsole({ engine: connect(), readOnly: true });
    const body = { tenant: ODD, set: ODD, id: 'flow-20', state: 'completed' };
    try {
      for (const action of [
        'tenant/pause',
        'tenant/limits',
        'tenant/purge',
        'set/cancel',
        'schedule/delete',
        'clean',
      ]) {
        const path = `/queues/media/${action}`;
        await expect(api.post(path, body)).rejects.toMatchObject({ message: expect.stringContaining('confirm') });
        await expect(readOnly.post(path, { ...body, confirm: true })).rejects.toMatchObject({ status: 403 });
      }
      await expect(readOnly.post('/queues/media/tenant/resume', body)).rejects.toMatchObject({ status: 403 });
    } finally {
      await readOnly.close();
    }
  });

  it('says that a queue of the log-based store is unsupported', async () => {
    const earlier = await startBus(connect(false), { service: 'earlier' });
    await earlier.enqueue(queue('old', json(), { tracked: true }), 1, { id: 'a' }).finally(() => earlier.close());
    for (const command of [
      'tenants list old',
      'sets list old',
      'schedules list old',
      'jobs watch old a',
      'jobs clean old --state failed --tenant a --yes',
      'jobs list old --tenant a',
      'produce old 1 --kind a',
      'queues limits old --tenant-concurrency 1',
    ])
      expect(await failure(...command.split(' '))).toMatch(/job store.*Apache Kafka.*\(UNSUPPORTED\)/);
    for (const path of ['tenants', 'sets', 'schedules', 'job-output', 'jobs'])
      await expect(get(`old/${path}`, { id: 'a', kind: 'a' })).rejects.toMatchObject({ status: 501 });
  });
}
