import { describe, expect, it } from '@jest/globals';
import { Reject, queue, text, topic } from '@trunkline/bus';
import { type Kit, textOf } from '../kit.js';
import { TRACKED, adminAndWorker, reaches } from './job-repairs.js';

/** One failed job, whose next run succeeds unless its payload is `bad`. */
async function failedJob(kit: Kit) {
  const payouts = queue(kit.name('payouts'), text(), { ...TRACKED, partitions: 3 });
  const [admin, worker] = await adminAndWorker(kit);
  const runs: string[] = [];
  worker.work(payouts, (input, { key }) => {
    if (runs.push(`${key} ${input}`) === 1 || input === 'bad') throw new Reject('the bank is down');
  });
  await admin.enqueue(payouts, 'rent', { id: 'a', key: 'ada' });
  const job = admin.job(payouts, 'a');
  await reaches(job, 'failed');
  const box = admin.deadLetters(`${payouts.name}.workers`);
  return { runs, job, box, admin, jobs: admin.jobs(payouts), elsewhere: worker.job(payouts, 'a') };
}

type FailedJob = Awaited<ReturnType<typeof failedJob>>;

/** What `list` and the history of the dead letters' channel show of the only dead letter. */
async function shownOf({ admin, box }: FailedJob) {
  const { value, headers, error, isHidden, origin } = (await Array.fromAsync(box.list()))[0]!;
  const raw = await Array.fromAsync(admin.history(topic(box.channel, text())), ({ payload }) => payload);
  return { value: textOf(value), hasHeaders: headers.size > 0, error, isHidden, channel: origin.channel, raw };
}

function describeClosedLetters(kit: Kit): void {
  it.each<[string, (failed: FailedJob) => Promise<unknown>]>([
    ['a redrive', ({ box }) => box.redrive()],
    ['a removal of its job', ({ job }) => job.remove()],
    ['a discard and a retry', ({ box, job }) => box.discard(0).then(() => job.retry())],
  ])('shows no payload, headers or error text after %s', async (_, close) => {
    const failed = await failedJob(kit);
    await close(failed);
    expect(await shownOf(failed)).toEqual({
      hasHeaders: false,
      error: { code: 'REJECTED', name: expect.any(String), text: '' },
      isHidden: true,
      channel: failed.box.group.replace('.workers', ''),
      raw: [],
    });
  });

  it.each<[string, (failed: FailedJob) => Promise<unknown>]>([
    ['it is open without its job', ({ jobs }) => jobs.clean({ state: 'failed' })],
    ['a retry can restore its job', ({ box }) => box.discard(0)],
  ])('stays whole while %s', async (_, change) => {
    const failed = await failedJob(kit);
    await change(failed);
    const error = { text: expect.stringContaining('the bank is down') };
    const whole = { value: 'rent', hasHeaders: true, error, isHidden: undefined, raw: ['rent'] };
    expect(await shownOf(failed)).toMatchObject(whole);
  });
}

export function describeDiscards(kit: Kit): void {
  describe('a dead letter', () => describeClosedLetters(kit));
  describe('a failed job', () => {
    it('can be redriven after a cleaning', async () => {
      const { runs, job, jobs, box } = await failedJob(kit);
      await expect(jobs.clean({ state: 'failed', discardDeadLetters: 'no' as never })).rejects.toThrow(
        'discardDeadLetters',
      );
      expect(await jobs.clean({ state: 'failed' })).toBe(1);
      expect(await box.redrive()).toMatchObject({ redriven: 1 });
      await reaches(job, 'completed');
      expect(runs).toEqual(['ada rent', 'ada rent']);
    });

    it('cannot run after a cleaning that discards its dead letter', async () => {
      const { job, jobs, box } = await failedJob(kit);
      expect(await jobs.clean({ state: 'failed', discardDeadLetters: true })).toBe(1);
      expect(await box.redrive({ force: true })).toMatchObject({ matched: 0 });
      expect(await job.retry()).toBe(false);
    });

    it('is not affected by a discard after its retry', async () => {
      const { job, box } = await failedJob(kit);
      expect(await job.retry()).toBe(true);
      await reaches(job, 'completed');
      await box.discard(0);
      expect(await job.remove()).toBe(true);
      expect(await job.retry()).toBe(false);
    });

    it('runs after a discard only if it is retried by its id, and then once', async () => {
      const { runs, job, elsewhere, jobs, box } = await failedJob(kit);
      await box.discard(0);
      await box.discard(0);
      expect(await job.status()).toBeUndefined();
      expect(await box.redrive({ force: true })).toMatchObject({ matched: 0 });
      expect(await jobs.retry()).toBe(0);
      expect((await Promise.all([job.retry(), elsewhere.retry()])).filter(Boolean)).toHaveLength(1);
      await job.result();
      await job.remove();
      expect(await job.retry()).toBe(false);
      expect(runs).toEqual(['ada rent', 'ada rent']);
    });

    it('takes a new payload before and after a discard', async () => {
      const { runs, job, box } = await failedJob(kit);
      await job.retry({ payload: 'bad' });
      await reaches(job, 'failed');
      for (const options of [{}, { payload: 'fees' }]) {
        expect(await box.discardAll()).toBe(1);
        expect(await job.retry(options)).toBe(true);
        await Promise.allSettled([job.result()]);
      }
      expect(runs).toEqual(['ada rent', 'ada bad', 'ada bad', 'ada fees']);
    });
  });
}
