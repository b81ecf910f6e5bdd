import { describe, expect, it } from '@jest/globals';
import { type ClaimCheck, cron, every, fixed, json, queue } from '@trunkline/bus';
import type { BusEngine } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { INVALID_NAMES, MISUSE, UNSUPPORTED, UNUSUAL_NAMES, allNames, inByteOrder } from './job-names.js';
import { started } from './tracked-jobs.js';

const YEARLY = cron('0 3 1 1 *', { timeZone: 'Europe/Berlin' });

export function describeStoredSchedules(kit: Kit): void {
  describe('stored schedules', () => {
    describeRuns(kit);
    describeChanges(kit);
    describeEdits(kit);
  });
}

function describeRuns(kit: Kit): void {
  it('runs each time once with its options, in whichever process works, until it is deleted', async () => {
    const jobs = queue(kit.name('jobs'), json(), { tracked: true, priorities: true });
    const flow = jobs.jobKind('flow', json<number>());
    const [admin, ...workers] = await Promise.all([started(kit, 'a'), started(kit, 'b'), started(kit, 'c')]);
    const runs: { atMs: number; options: unknown[] }[] = [];
    for (const bus of workers) {
      await bus
        .work(
          flow,
          (job, { jobId, key, tenant }) => {
            runs.push({ atMs: Number(jobId.split('@')[1]), options: [job, key, tenant] });
            return new Promise<void>(() => {}); // The next run does not depend on this one.
          },
          { order: 'none' },
        )
        .ready();
    }
    await admin
      .schedules(flow)
      .set('f', { recurrence: cron('* * * * * *'), payload: 7, key: 'k', tenant: 't', priority: 'high' });
    await atLeast(2, runs);
    expect([await admin.schedules(flow).delete('f'), await admin.schedules(flow).delete('f')]).toEqual([true, false]);
    expect(runs.slice(0, 2).map(({ options }) => options)).toEqual([0, 1].map(() => [7, 'k', 't']));
    expect(runs[1]!.atMs).toBeGreaterThan(runs[0]!.atMs);
    expect(await admin.job(flow, `f@${runs[0]!.atMs}`).status()).toMatchObject({ priority: 1, state: 'running' });
    expect(await admin.schedules(flow).get('f')).toBeUndefined();
  });

  it('collapses the missed times of many schedules into one run each, and survives a purge', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true, concurrency: 2 });
    const behind = await started(kit, 'admin');
    backdate(busInternals(behind).connection.engine, 3 * 366 * 86_400_000);
    const [bus, seen, ids] = [await started(kit, 'shop'), [] as number[], [...Array(300).keys()]];
    await Promise.all(ids.map((id) => behind.schedules(jobs).set(`${id}`, { recurrence: YEARLY, payload: id })));
    await bus.schedules(jobs).set('0', { recurrence: YEARLY, payload: 0, key: 'changed' });
    expect(await bus.jobs(jobs).purge()).toBe(0);
    await bus.enqueue(jobs, 300);
    const handler = bus.work(jobs, (job) => void seen.push(job));
    await atLeast(301, seen);
    const isAhead = async () =>
      (await bus.schedules(jobs).list({ limit: 1_000 })).items.every(({ nextRunAtMs }) => nextRunAtMs > Date.now());
    await until('all have their next time', isAhead, WAIT_MS);
    await handler.close(1_000);
    expect(seen.toSorted((first, second) => first - second)).toEqual([...ids, 300]);
    expect(await bus.jobs(jobs).counts()).toMatchObject({ completed: 301, waiting: 0, running: 0, delayed: 0 });
  });
}

/** Makes the queues that an engine opens from now on report an earlier time. */
function backdate(engine: BusEngine, byMs: number): void {
  const store = engine.capabilities.jobs!;
  const [open, find] = [store.open.bind(store), store.find.bind(store)];
  const time = async (): Promise<number> => Date.now() - byMs;
  store.open = (spec) => open(spec).then((stored) => stored && Object.assign(stored, { time }));
  store.find = (channel) => find(channel).then((stored) => stored && Object.assign(stored, { time }));
}

function describeChanges(kit: Kit): void {
  it('ignores an identical schedule, and replaces a changed one', async () => {
    const jobs = queue(kit.name('jobs'), json<number>());
    const engine = kit.world.engine();
    const [first, second] = [kit.bus('a', { engine }), await started(kit, 'b')];
    await first.start();
    const offset = async () =>
      (
        await (await busInternals(first).connection.engine.capabilities.jobs!.find(jobs.name))!.list({
          order: 'id',
          prefix: '\u{10FFFF}',
          limit: 5,
        })
      ).jobs.map((job) => job.offset);
    const schedule = { recurrence: YEARLY, payload: 1, key: 'k' };
    await Promise.all([first, second].map((bus) => bus.schedules(jobs).set('a', schedule)));
    const before = await offset();
    await Promise.all([first, second].map((bus) => bus.schedules(jobs).set('a', schedule)));
    expect(await offset()).toEqual(before);
    const nextRunAtMs = YEARLY.next(Date.now());
    expect(await first.schedules(jobs).get('a')).toEqual({
      id: 'a',
      recurrence: YEARLY.text,
      nextRunAtMs,
      key: 'k',
      payload: 1,
    });
    for (const change of [{ payload: 2 }, { tenant: 't' }, { key: 'other' }]) {
      await second.schedules(jobs).set('a', { ...schedule, ...change });
      expect(await first.schedules(jobs).get('a')).toMatchObject(change);
    }
    await second.schedules(jobs).set('a', { ...schedule, recurrence: every(60_000) });
    expect((await first.schedules(jobs).list()).items).toMatchObject([{ recurrence: 'every 60000 ms' }]);
    expect(await first.backlog(jobs)).toMatchObject({ jobs: 0 });
  });

  it('keeps unusual ids apart, and rejects what it cannot store', async () => {
    const jobs = queue(kit.name('jobs'), json<string>());
    const claims: ClaimCheck = {
      overBytes: 1_000,
      put: async () => ({ key: 'k', bytes: 1, sha256: '0'.repeat(64) }),
      get: async () => new Uint8Array(),
    };
    const bus = kit.bus('shop', { claims });
    await bus.start();
    const [schedules, valid] = [bus.schedules(jobs), { recurrence: YEARLY, payload: '' }];
    await Promise.all(UNUSUAL_NAMES.map((id) => schedules.set(id, { ...valid, payload: id })));
    expect(
      await allNames(
        (page) => schedules.list(page),
        ({ payload }) => payload!,
      ),
    ).toEqual(inByteOrder(UNUSUAL_NAMES));
    for (const id of INVALID_NAMES) await expect(schedules.set(id, valid)).rejects.toMatchObject(MISUSE);
    for (const invalid of [
      { recurrence: { text: 'own', next: () => 1 } },
      { recurrence: cron('0 0 31 2 *') },
      { delayMs: 1 },
      { id: 'run' },
      { tenant: '' },
    ])
      await expect(schedules.set('b', { ...valid, ...invalid })).rejects.toMatchObject(MISUSE);
    await expect(schedules.set('b', { ...valid, payload: 'x'.repeat(2_000) })).rejects.toThrow('claim store');
    await expect((await logBasedBus(kit)).schedules(queue(kit.name('old'), json())).list()).rejects.toMatchObject(
      UNSUPPORTED,
    );
  });
}

function describeEdits(kit: Kit): void {
  it('accepts what get returns, and keeps the kind, time zone and options', async () => {
    const jobs = queue(kit.name('jobs'), json(), { tracked: true, priorities: 3 });
    const report = jobs.jobKind('report', json<string>());
    const other = jobs.jobKind('other', json());
    const bus = await started(kit, 'shop');
    const schedules = bus.schedules(jobs);
    const key = Uint8Array.of(0xff, 1);
    for (const priority of [1, 2]) {
      const retry = { attempts: 7, backoff: fixed(50) };
      const options = { priority, retry, tenant: 't', headers: { locale: 'de', raw: key } };
      await bus.schedules(report).set('a', { ...options, key, recurrence: YEARLY, payload: 'csv' });
      const before = (await schedules.get('a'))!;
      expect(before).toMatchObject({ ...options, kind: 'report', keyBytes: key, recurrence: YEARLY.text });
      await schedules.set('a', { ...before, payload: 'pdf' });
      expect(await schedules.get('a')).toEqual({ ...before, payload: 'pdf' });
    }
    const stored = (await schedules.get('a'))!;
    const undecoded = (await bus.schedules(other).get('a'))!;
    await expect(schedules.set('a', undecoded)).rejects.toThrow('pass a new payload');
    await expect(bus.schedules(other).set('a', stored)).rejects.toThrow('have the kind "report"');
    for (const recurrence of ['', 'every day', 'every 5 ms', '0 3 * * * Europe/Berln', '0 0 31 2 *'])
      await expect(schedules.set('a', { ...stored, recurrence })).rejects.toMatchObject(MISUSE);
    expect(await schedules.get('a')).toEqual(stored);
    for (const recurrence of [every(31_536_000_000), cron('0 0 3 * 1 SAT'), cron('@yearly', { timeZone: 'Japan' })]) {
      await schedules.set('a', { ...stored, recurrence: recurrence.text, key: 'text' });
      const changed = { recurrence: recurrence.text, nextRunAtMs: recurrence.next(Date.now()), key: 'text' };
      expect(await schedules.get('a')).toEqual({ ...stored, ...changed, keyBytes: undefined });
    }
  });

  it.each([true, false])('runs once for each runNow, and keeps the next time (tracked: %s)', async (tracked) => {
    const name = kit.name('jobs');
    const jobs = tracked ? queue(name, json<number>(), { tracked }) : queue(name, json<number>());
    const [admin, worker] = await Promise.all([started(kit, 'a'), started(kit, 'b')]);
    const schedules = admin.schedules(jobs);
    await schedules.set('a', { recurrence: YEARLY, payload: 7, key: 'k' });
    const before = await schedules.get('a');
    const runs = await Promise.all([schedules.runNow('a'), schedules.runNow('a'), schedules.runNow('unknown')]);
    const run = tracked ? { jobId: expect.stringMatching(/^a@\d+@/) } : {};
    expect(runs).toEqual([run, run, undefined]);
    const seen: { payload: number; key: unknown; id: string }[] = [];
    worker.work(jobs, (payload, { key, id }) => void seen.push({ payload, key, id }));
    await atLeast(2, seen);
    expect(seen).toMatchObject([0, 1].map(() => ({ payload: 7, key: 'k' })));
    expect(seen[0]!.id).not.toBe(seen[1]!.id);
    expect(await schedules.get('a')).toEqual(before);
  });
}
