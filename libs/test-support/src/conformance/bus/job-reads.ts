import { describe, expect, it } from '@jest/globals';
import { type JobListOptions, type QueueJobs, Reject, json, queue, text } from '@trunkline/bus';
import { summarizeQueue } from '@trunkline/bus/internal';
import type { Kit } from '../kit.js';
import { TestQueue } from '../port/test-queue.js';
import { logBasedBus } from './job-kinds.js';
import { started } from './tracked-jobs.js';

/** The ids of each page. */
async function pagesOf(jobs: QueueJobs, options: JobListOptions): Promise<string[]> {
  const pages: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await jobs.list({ ...options, limit: 2, cursor });
    pages.push(page.jobs.map(({ id }) => id).join(''));
    ({ cursor } = page);
  } while (cursor !== undefined);
  return pages;
}

export function describeJobReads(kit: Kit): void {
  describe('admin reads', () => {
    describeLists(kit);
    describePayloads(kit);
  });
}

function describeLists(kit: Kit): void {
  it('page by age through the jobs that other senders wrote to further partitions', async () => {
    const reports = queue(kit.name('reports'), text(), { tracked: true });
    const stored = await TestQueue.open(kit, reports.name, 3);
    for (const [id, partition] of Object.entries({ a: 0, b: 1, c: 1, d: 2, e: 2 }))
      await stored.send(id, { id }, partition);
    const bus = kit.bus('shop');
    await bus.start();
    expect(await pagesOf(bus.jobs(reports), { order: 'oldest' })).toEqual(['ab', 'cd', 'e']);
    expect(await pagesOf(bus.jobs(reports), { order: 'newest' })).toEqual(['ed', 'cb', 'a']);
    expect(await summarizeQueue(stored.port)).toMatchObject({ isTracked: true, jobs: 5 });
  });

  for (const store of ['job', 'log-based']) {
    it(`list the oldest or newest jobs first, on the ${store} store`, async () => {
      const reports = queue(kit.name('reports'), json<string>(), { tracked: true });
      const bus = await (store === 'job' ? started(kit, 'api') : logBasedBus(kit));
      for (const id of 'caebd') {
        await bus.enqueue(reports, id, { id });
        await new Promise((resolve) => setTimeout(resolve, 2));
      }
      const jobs = bus.jobs(reports);
      expect(await pagesOf(jobs, { order: 'oldest' })).toEqual(['ca', 'eb', 'd']);
      expect(await pagesOf(jobs, { order: 'newest' })).toEqual(['db', 'ea', 'c']);
      expect(await pagesOf(jobs, {})).toEqual(['ab', 'cd', 'e']);
      await expect(jobs.list({ order: 'oldest', cursor: 'b' })).rejects.toMatchObject({ code: 'MISUSE' });
    });
  }

  it('select by kind and state', async () => {
    const media = queue(kit.name('media'), json(), { tracked: true });
    const [resize, crop] = [media.jobKind('resize', json<number>()), media.jobKind('crop', json<number>())];
    const bus = await started(kit, 'api');
    for (const id of 'cab') await bus.enqueue(resize, 1, { id });
    await bus.enqueue(resize, 1, { id: 'later', delayMs: 3_600_000 });
    await bus.enqueue(crop, 1, { id: 'x' });
    const jobs = bus.jobs(media);
    expect(await pagesOf(jobs, { kind: resize, state: 'waiting', order: 'oldest' })).toEqual(['ca', 'b']);
    expect(await pagesOf(jobs, { kind: 'crop' })).toEqual(['x']);
    expect(await pagesOf(jobs, { kind: 'unknown' })).toEqual(['']);
  });
}

function describePayloads(kit: Kit): void {
  it('decode payloads on request, each with the codec of its kind', async () => {
    const name = kit.name('media');
    const media = queue(name, json<number>(), { tracked: true, priorities: 3 });
    const caption = media.jobKind('caption', text());
    const bus = await started(kit, 'api');
    await bus.enqueue(media, 7, { id: 'a', priority: 2 });
    await bus.enqueue(caption, 'cat', { id: 'b', delayMs: 3_600_000 });
    await bus.enqueue(queue(name, json(), { tracked: true }).jobKind('newer', json<number>()), 1, { id: 'c' });
    expect(await bus.job(media, 'a').status()).not.toHaveProperty('payload');
    expect(await bus.job(media, 'a').status({ payload: true })).toMatchObject({ payload: 7, priority: 2 });
    expect(await bus.job(caption, 'b').status({ payload: true })).toMatchObject({ payload: 'cat' });
    const { jobs } = await bus.jobs(media).list({ payload: true });
    expect(jobs.map(({ payload, payloadError }) => payload ?? payloadError?.code)).toEqual([7, 'cat', 'DECODE_FAILED']);
  });

  it('have the payload of a failed job, but not of a completed one', async () => {
    const reports = queue(kit.name('reports'), json<string>(), { tracked: true });
    const bus = await started(kit, 'api');
    bus.work(reports, (job) => (job === 'bad' ? Promise.reject(new Reject('no')) : undefined));
    for (const id of ['bad', 'good']) await bus.enqueue(reports, id, { id });
    await Promise.allSettled(['bad', 'good'].map((id) => bus.job(reports, id).result()));
    const statuses = await Promise.all(['bad', 'good'].map((id) => bus.job(reports, id).status({ payload: true })));
    expect(statuses.map((status) => status?.payload)).toEqual(['bad', undefined]);
    expect((await bus.jobs(reports).list({ payload: true })).jobs).toEqual(statuses);
  });

  it('reject payloads and kinds on the log-based store', async () => {
    const reports = queue(kit.name('reports'), json<string>(), { tracked: true });
    const bus = await logBasedBus(kit);
    const unsupported = { code: 'UNSUPPORTED' };
    await expect(bus.job(reports, 'a').status({ payload: true })).rejects.toMatchObject(unsupported);
    await expect(bus.jobs(reports).list({ payload: true })).rejects.toMatchObject(unsupported);
    await expect(bus.jobs(reports).list({ kind: 'a' })).rejects.toMatchObject(unsupported);
  });
}
