import { describe, expect, it } from '@jest/globals';
import { type Bus, type Queue, Reject, type Topic, queue, text, topic } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, message } from '../kit.js';
import { TRACKED, adminAndWorker, reaches } from './job-repairs.js';

const LATER = { delayMs: 3_600_000 };

async function shown(bus: Bus, of: Queue<string> | Topic<string>): Promise<string[]> {
  return (await Array.fromAsync(bus.history(of), ({ payload }) => payload)).sort();
}

function rejectBad(input: string): void {
  if (input.startsWith('bad')) throw new Reject('unreadable');
}

/** Which jobs of the job store a history yields. */
export function describeHiddenPayloads(kit: Kit): void {
  describe('the history of a queue', () => {
    describeStates(kit);
    describeIds(kit);
  });
}

function describeStates(kit: Kit): void {
  it.each([
    [false, ['bad', 'later']],
    [true, ['bad', 'cancelled', 'done', 'later']],
  ])('has only the payloads that the store keeps; with keepPayloads: %s', async (keepPayloads, kept) => {
    const pages = queue(kit.name('pages'), text(), { ...TRACKED, keepPayloads });
    const [admin, worker] = await adminAndWorker(kit);
    await worker.work(pages, rejectBad).ready();
    for (const id of ['done', 'bad']) await admin.enqueue(pages, id, { id });
    for (const id of ['later', 'cancelled']) await admin.enqueue(pages, id, { id, ...LATER });
    await admin.job(pages, 'cancelled').cancel();
    await Promise.all([reaches(admin.job(pages, 'done'), 'completed'), reaches(admin.job(pages, 'bad'), 'failed')]);
    expect(await shown(admin, pages)).toEqual(kept);
    for (const state of ['completed', 'cancelled', 'failed'] as const) await admin.jobs(pages).clean({ state });
    expect(await shown(admin, pages)).toEqual(['later']);
    const reader = kit.bus('reader');
    await reader.start();
    expect(await shown(reader, topic(pages.name, text()))).toEqual(['later']);
  });

  it('has the finished jobs of an untracked queue', async () => {
    const pages = queue(kit.name('pages'), text());
    const [admin, worker] = await adminAndWorker(kit);
    worker.work(pages, () => {});
    await admin.enqueue(pages, 'done');
    await admin.enqueue(pages, 'later', LATER);
    await until('it is finished', async () => (await admin.backlog(pages)).jobs === 0, WAIT_MS);
    expect(await shown(admin, pages)).toEqual(['done', 'later']);
  });
}

function describeIds(kit: Kit): void {
  it('has only the current job of an id, and its successor', async () => {
    const pages = queue(kit.name('pages'), text(), TRACKED);
    const [admin, worker] = await adminAndWorker(kit);
    await admin.enqueue(pages, 'replaced', { id: 'a' });
    await admin.enqueue(pages, 'running', { id: 'a', ifExists: 'replace' });
    await admin.enqueue(pages, 'duplicate', { id: 'a' });
    const { promise, resolve } = Promise.withResolvers<void>();
    worker.work(pages, () => promise);
    await reaches(admin.job(pages, 'a'), 'running');
    await admin.enqueue(pages, 'successor', { id: 'a', ifExists: 'after' });
    const found = await shown(admin, pages).finally(resolve);
    expect(found).toEqual(['running', 'successor']);
  });

  it('has a corrected payload instead of the original', async () => {
    const pages = queue(kit.name('pages'), text(), TRACKED);
    const [admin, worker] = await adminAndWorker(kit);
    worker.work(pages, rejectBad);
    await admin.enqueue(pages, 'bad original', { id: 'a' });
    await reaches(admin.job(pages, 'a'), 'failed');
    await admin.job(pages, 'a').retry({ payload: 'bad correction' });
    expect(await shown(admin, pages)).toEqual(['bad correction']);
  });

  it('treats records without an id alike, in every partition', async () => {
    const pages = queue(kit.name('pages'), text(), { ...TRACKED, partitions: 3 });
    const [admin, worker] = await adminAndWorker(kit);
    await admin.enqueue(pages, 'later', LATER);
    const records = [0, 1, 2].flatMap((partition) =>
      ['done', 'bad'].map((name) => message(pages.name, `${name} ${partition}`, { partition })),
    );
    await (await kit.engine()).publish(records);
    expect(await shown(admin, pages)).toHaveLength(7);
    worker.work(pages, rejectBad);
    const isFinished = async () => {
      const { completed, failed } = await admin.jobs(pages).counts();
      return completed + failed === 6;
    };
    await until('the jobs are finished', isFinished, WAIT_MS);
    expect(await shown(admin, pages)).toEqual(['bad 0', 'bad 1', 'bad 2', 'later']);
  });
}
