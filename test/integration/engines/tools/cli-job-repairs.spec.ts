import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Bus, Reject, bytes, cron, fixed, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { readFile } from 'node:fs/promises';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { startBus } from '../../../../libs/console/test/console-client.js';

const WAIT_MS = 30_000;
const HOUR_MS = 3_600_000;
const Bills = queue('bills', json<string>(), { tracked: true, retry: { attempts: 9, backoff: fixed(HOUR_MS) } });
const Reminder = Bills.jobKind('reminder', json<string>());
const Scan = Bills.jobKind('scan', bytes());

let server: { readonly url: string; close(): Promise<void> };
let app: Bus;
/** Each start, as `id payload`. */
let runs: string[];
const cli = new TestCli(() => server.url);

const run = async (command: string, ...more: string[]): Promise<unknown> =>
  (await cli.json(...command.split(' '), ...more))[0];
const startsOf = (id: string): string[] => runs.filter((each) => each.startsWith(`${id} `));
const reaches = (id: string, state: string): Promise<unknown> =>
  until(`${id} is ${state}`, async () => (await app.job(Bills, id).status())?.state === state, WAIT_MS);

async function failure(command: string, ...more: string[]): Promise<string> {
  const { code, stderr } = await cli.run([...command.split(' '), ...more]);
  expect(code).not.toBe(0);
  return stderr;
}

/** The payloads `reject` and `throw` fail at their first start. */
function charge(payload: string, { jobId }: { readonly jobId: string }): void {
  runs.push(`${jobId} ${payload}`);
  if (startsOf(jobId).length > 1) return;
  if (payload === 'reject') throw new Reject('declined');
  if (payload === 'throw') throw new Error('no\u001b[31m bank');
}

async function addFailed(
  ids: readonly string[],
  options: object = {},
  contract: typeof Bills | typeof Reminder = Bills,
): Promise<void> {
  for (const id of ids) await app.enqueue(contract, 'reject', { id, ...options });
  for (const id of ids) await reaches(id, 'failed');
}

async function openLetters(): Promise<number> {
  return (await app.deadLetters('bills.workers').redrive({ dryRun: true })).matched;
}

function useApp(engine: 'broker' | 'redis', jobStore: boolean): void {
  beforeAll(async () => {
    runs = [];
    if (engine === 'redis') server = await startRedis();
    else {
      const broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
      server = { url: broker.bootstrap, close: () => broker.close() };
    }
    const { url } = server;
    app = await startBus(engine === 'redis' ? redis({ url }) : kafka({ brokers: [url], jobStore }), {
      service: 'shop',
    });
    await app.work(Bills, charge).ready();
    if (jobStore) await app.work(Reminder, charge).ready();
  }, WAIT_MS);
  afterAll(async () => {
    await app?.close();
    await server?.close();
  }, WAIT_MS);
}

function onDeclaredSchedules(): void {
  it('runs a declared schedule now, or for another time, and keeps its next run', async () => {
    const times: number[] = [];
    await app.schedule('close.month', cron('0 3 1 1 *'), ({ atMs }) => void times.push(atMs)).ready();
    const nextMs = async () => ((await run('schedules list')) as { nextMs?: number }[])[0]?.nextMs;
    const [before, startedMs] = [await until('it is listed', nextMs, WAIT_MS), Date.now()];
    await run('schedules run-now shop.close.month');
    await run('schedules run-now shop.close.month.schedule --at 2026-01-31T12:00:00Z');
    await run('schedules run-now shop.close.month --at 2099-01-01');
    await until('three runs', () => times.length === 3, WAIT_MS);
    const [past, now, future] = times.toSorted((a, b) => a - b);
    expect({ past, future }).toEqual({ past: Date.UTC(2026, 0, 31, 12), future: Date.UTC(2099, 0, 1) });
    expect(now).toBeGreaterThanOrEqual(startedMs);
    expect(await nextMs()).toBe(before);
    expect(await failure('schedules run-now shop.close')).toContain('there is no schedule shop.close');
    for (const time of ['42', 'latest', '2026-02-30', '2026-01-31T12:00'])
      expect(await failure('schedules run-now shop.close.month --at', time)).toContain('Expected a time');
    expect(await failure('schedules run-now bills yearly --at 2026-01-31')).toContain('--at');
  });
}

function onEveryStore(): void {
  onDeclaredSchedules();

  it('shows why a job failed and when it runs again, and lists several states', async () => {
    await app.enqueue(Bills, 'fine', { id: 'later', delayMs: HOUR_MS });
    await app.enqueue(Bills, 'throw', { id: 'waits' });
    await reaches('waits', 'retrying');
    const shown = await cli.output('jobs', 'show', 'bills', 'waits');
    expect(shown).toMatch(/attempt limit\W+9\n[^]*next retry[^]*bank\n +at .*charge/);
    expect(shown).not.toContain('\u001b');
    expect(await run('jobs show bills later')).not.toHaveProperty('maxAttempts');
    const page = await run('jobs list bills --state delayed,failed --state retrying --offset 1 --total');
    expect(page).toMatchObject({ jobs: [{ id: 'waits', times: { retryAtMs: expect.any(Number) } }], total: 2 });
    expect(await failure('jobs list bills --state failed,dead')).toContain('Allowed choices');
  });

  it('retries a job once with a corrected payload, and rejects an invalid one', async () => {
    await addFailed(['typo']);
    expect(await failure('jobs retry bills typo --payload {')).toContain('not valid JSON');
    expect(await run('jobs show bills typo --payload')).toMatchObject({ state: 'failed', payload: '"reject"' });
    await run('jobs retry bills typo --payload "fixed"');
    await reaches('typo', 'completed');
    expect(await failure('jobs retry bills typo --payload "again"')).toContain('is completed');
    expect(startsOf('typo')).toEqual(['typo reject', 'typo fixed']);
    expect(await openLetters()).toBe(0);
  });

  it('closes the dead letters of the jobs that it removes, cleans or retries', async () => {
    await addFailed(['removed', 'cleaned']);
    await until('both letters are open', async () => (await openLetters()) === 2, WAIT_MS);
    expect(await failure('jobs remove bills removed')).toContain('pass --yes');
    expect(await failure('jobs remove bills later --yes')).toContain('is delayed');
    await run('jobs remove bills removed --yes');
    expect(await run('jobs clean bills --state failed --yes')).toMatchObject({ removed: 1 });
    await addFailed(['retried']);
    expect(await run('jobs retry bills --all --yes')).toEqual({ queue: 'bills', retried: 1 });
    await reaches('retried', 'completed');
    expect(await openLetters()).toBe(0);
  });
}

function onJobStore(): void {
  it('ends a backoff', async () => {
    await run('jobs run-now bills waits');
    await reaches('waits', 'completed');
    expect(startsOf('waits')).toHaveLength(2);
  });

  it('counts, retries and cleans by kind, tenant and set', async () => {
    await addFailed(['a1', 'a2'], { tenant: 'a' });
    await addFailed(['b1'], { tenant: 'b', set: 'may' });
    await addFailed(['r1'], { tenant: 'b' }, Reminder);
    expect(await run('jobs counts bills --tenant b --kind reminder')).toMatchObject({ failed: 1, completed: 0 });
    for (const command of ['jobs retry bills', 'jobs retry bills a1 --tenant a'])
      expect(await failure(command)).toContain('pass either');
    expect(await failure('jobs retry bills --all --payload 1')).toContain("needs a job's id");
    expect(await failure('jobs retry bills --tenant a')).toContain('with the tenant "a", currently 2');
    expect(await failure('jobs clean bills --state failed --yes --tenant', '')).toContain('tenant must be');
    expect(await run('jobs retry bills --tenant a --yes')).toMatchObject({ retried: 2 });
    expect(await run('jobs clean bills --state failed --set may --yes')).toMatchObject({ removed: 1 });
    expect(await run('jobs list bills --state failed')).toMatchObject([{ id: 'r1' }]);
    await run('jobs retry bills r1 --payload "fixed"');
    await reaches('r1', 'completed');
    expect(await app.job(Bills, 'r1').status()).toMatchObject({ kind: 'reminder', tenant: 'b' });
    expect(await openLetters()).toBe(0);
  });

  it('edits a stored schedule without losing its time zone or options, and runs it', async () => {
    const timeZone = 'Europe/Berlin';
    const schedules = app.schedules(Reminder);
    const options = { tenant: 'a', key: 'k', retry: { attempts: 2 }, headers: { locale: 'de' } };
    await schedules.set('yearly', { ...options, recurrence: cron('0 3 1 1 *', { timeZone }), payload: 'old' });
    const before = await schedules.get('yearly');
    expect(await failure('schedules edit bills yearly')).toContain('pass --cron');
    expect(await failure('schedules edit bills yearly --time-zone Mars --payload "x"')).toContain('time zone');
    expect(await failure('schedules run-now bills unknown')).toContain('has no stored schedule');
    await run('schedules edit bills yearly --payload "new"');
    const { jobId } = (await run('schedules run-now bills yearly')) as { jobId: string };
    await reaches(jobId, 'completed');
    expect(startsOf(jobId)).toEqual([`${jobId} new`]);
    expect(await schedules.get('yearly')).toEqual({ ...before, payload: 'new' });
    const edited = await run('schedules edit bills yearly --cron', '0 4 1 1 *');
    expect(edited).toMatchObject({ ...options, recurrence: `0 4 1 1 * ${timeZone}`, payload: '"new"' });
  });

  it('takes a binary payload only from a file', async () => {
    await app.schedules(Scan).set('scan', { recurrence: cron('0 3 1 1 *'), payload: Uint8Array.of(0xff) });
    expect(await failure('schedules edit bills scan --payload text')).toContain('--payload-file');
    expect(await failure('schedules edit bills scan --payload-file missing')).toContain('cannot read');
    await run('schedules edit bills scan --payload-file LICENSE');
    expect(Buffer.from((await app.schedules(Scan).get('scan'))!.payload!)).toEqual(await readFile('LICENSE'));
  });
}

// The tests of one server build on each other.
describe('on the broker', () => {
  useApp('broker', true);
  onEveryStore();
  onJobStore();
});

describe('on the log-based store', () => {
  useApp('broker', false);
  onEveryStore();
});

describeUnless(whyLeftOut('redis-server'), 'on Redis', () => {
  useApp('redis', true);
  onEveryStore();
  onJobStore();
});
