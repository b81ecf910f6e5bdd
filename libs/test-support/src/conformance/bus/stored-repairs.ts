import { describe, expect, it } from '@jest/globals';
import { Reject, json, queue, text } from '@trunkline/bus';
import type { Kit } from '../kit.js';
import { ERROR, NO_JOBS, TestQueue } from '../port/test-queue.js';
import { describeHiddenPayloads } from './hidden-payloads.js';
import { logBasedBus } from './job-kinds.js';
import { TRACKED, adminAndWorker, reaches } from './job-repairs.js';
import { describeStoredRequests } from './stored-requests.js';

/** The repairs that need the job store. */
export function describeStoredRepairs(kit: Kit): void {
  describe('repairs', () => {
    describeRuns(kit);
    describeSelections(kit);
    describeStoredRequests(kit);
    describeHiddenPayloads(kit);
  });
}

function describeRuns(kit: Kit): void {
  it('end a backoff, and keep the attempts of the job and the order of its key', async () => {
    const quotes = queue(kit.name('quotes'), text(), TRACKED);
    const [admin, worker] = await adminAndWorker(kit);
    const runs: string[] = [];
    worker.work(quotes, (input, { attempt }) => {
      if (runs.push(`${input} ${attempt}`) === 1) throw new Error('outage');
    });
    for (const id of ['first', 'second']) await admin.enqueue(quotes, id, { id, key: 'ada' });
    await reaches(admin.job(quotes, 'first'), 'retrying');
    expect(await admin.job(quotes, 'second').runNow()).toBe(false);
    expect(await admin.job(quotes, 'first').runNow()).toBe(true);
    await admin.job(quotes, 'second').result();
    expect(runs).toEqual(['first 1', 'first 2', 'second 1']);
  });

  it('cannot end a backoff or filter counts on the log-based store', async () => {
    const quotes = queue(kit.name('quotes'), text(), TRACKED);
    const bus = await logBasedBus(kit);
    bus.work(quotes, () => Promise.reject(new Error('outage')));
    const job = bus.job(quotes, (await bus.enqueue(quotes, '')).id);
    await reaches(job, 'retrying');
    expect(await job.runNow()).toBe(false);
    await expect(bus.jobs(quotes).counts({ set: 'a' })).rejects.toThrow('counts with set needs the job store');
  });

  it('keep the options, checkpoint and output of a job whose payload is corrected', async () => {
    const media = queue(kit.name('media'), json<unknown>(), { ...TRACKED, priorities: 3 });
    const [scan, crop] = [media.jobKind('scan', text(), { output: text() }), media.jobKind('crop', text())];
    const [admin, worker] = await adminAndWorker(kit);
    worker.work(scan, async (input, message) => {
      await message.emit(`${input} of ${message.key} after ${String(message.checkpoint)}`);
      await message.saveCheckpoint(input);
      if (input === 'typo') throw new Reject('no such file');
    });
    const options = { id: 'a', tenant: 'é{1}', set: 'batch:1', priority: 2 };
    await admin.enqueue(scan, 'typo', { ...options, key: 'ada', retry: { attempts: 9 } });
    const job = admin.job(scan, 'a');
    await reaches(job, 'failed');
    await expect(admin.job(crop, 'a').retry({ payload: 'fixed' })).rejects.toThrow('the job has the kind "scan"');
    expect(await admin.job(media, 'a').retry({ payload: 'fixed' })).toBe(true);
    const output: string[] = [];
    for await (const event of job.watch()) if (event.type === 'output') output.push(event.value);
    expect(output).toEqual(['typo of ada after undefined', 'fixed of ada after typo']);
    expect(await job.status()).toMatchObject({ ...options, kind: 'scan', state: 'completed', maxAttempts: 9 });
    expect((await admin.jobSet(media, options.set).status())?.counts).toMatchObject({ completed: 1, failed: 0 });
  });
}

function describeSelections(kit: Kit): void {
  it('count, total and clean by kind, tenant and set', async () => {
    const media = queue(kit.name('media'), text(), TRACKED);
    const scan = media.jobKind('scan', text());
    const [admin] = await adminAndWorker(kit);
    const idOf = (at: number): string => String(at).padStart(4, '0');
    const send = (_: unknown, at: number): Promise<unknown> =>
      admin.enqueue(at % 2 === 0 ? scan : media, '', { id: idOf(at), tenant: `{é}${at % 3}`, set: `s${at % 5}` });
    await Promise.all(Array.from({ length: 1_200 }, send));
    const jobs = admin.jobs(media);
    expect(await jobs.counts({ kind: scan, tenant: '{é}0' })).toEqual({ ...NO_JOBS, waiting: 200 });
    expect(await jobs.list({ set: 's1', limit: 1, total: true })).toMatchObject({ jobs: [{ id: '0001' }], total: 240 });
    expect((await jobs.list({ order: 'newest', offset: 1_100, limit: 1 })).jobs).toMatchObject([{ id: '0099' }]);
    await jobs.purge();
    await expect(jobs.clean({ state: 'cancelled', tenant: '' })).rejects.toMatchObject({ code: 'MISUSE' });
    expect(await jobs.clean({ state: 'cancelled', tenant: 'unknown' })).toBe(0);
    expect(await jobs.clean({ state: 'cancelled', kind: 'scan', tenant: '{é}0', set: 's0' })).toBe(40);
    expect(await jobs.counts()).toEqual({ ...NO_JOBS, cancelled: 1_160 });
  });

  it('apply a condition or a correction to the failed job of one record, in any partition', async () => {
    const reports = queue(kit.name('reports'), text(), { tracked: true });
    const stored = await TestQueue.open(kit, reports.name, 2);
    const admin = stored.port.admin;
    await stored.send('typo', { id: 'a' }, 1);
    const worker = await stored.join();
    const first = await worker.claimOne();
    await worker.settle(first, { kind: 'fail', error: ERROR });
    const failedFirstAt = (await stored.port.lookup('a'))!.offset;
    expect(await (await adminAndWorker(kit))[0].job(reports, 'a').retry({ payload: 'fixed' })).toBe(true);
    const second = await worker.claimOne();
    await worker.settle(second, { kind: 'fail', error: ERROR });
    const ifFailedAt = (await stored.port.lookup('a'))!.offset;
    expect((await stored.port.list({ order: 'id', limit: 1 })).jobs).toMatchObject([{ offset: ifFailedAt }]);
    expect(await admin.change('a', 'remove', { ifFailedAt: failedFirstAt })).toBe(false);
    expect(await admin.change('a', 'retry', { ifFailedAt: 0 })).toBe(false);
    expect(await admin.change('a', 'retry', { ifFailedAt })).toBe(true);
    await worker.settle(await worker.claimOne(), { kind: 'fail', error: ERROR });
    expect(await (await adminAndWorker(kit))[0].jobs(reports).retry()).toBe(1);
    await worker.settle(await worker.claimOne());
    expect(await admin.change('a', 'remove', { ifFailedAt })).toBe(false);
  });
}
