import { describe, expect, it } from '@jest/globals';
import { Reject, json, queue } from '@trunkline/bus';
import { silentLogger } from '@trunkline/kernel';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { started } from './tracked-jobs.js';

/** What stays known of finished jobs while their queue's retention drops them. */
export function describeJobOutcomes(kit: Kit): void {
  describe('outcomes', () => {
    describeResults(kit);
    describeFailures(kit);
  });
}

function describeResults(kit: Kit): void {
  const retentions = [
    { keepFinishedCount: 0 },
    { keepFinishedCount: 1, keepFailedCount: 0 },
    { keepFinishedMs: 1, keepFailedMs: 1 },
  ];
  const cases = retentions.flatMap((retention) => [true, false].map((hasCodec) => ({ retention, hasCodec })));

  it.each(cases)('reach the sender of jobs that are dropped already: %j', async ({ retention, hasCodec }) => {
    const options = { tracked: true, ...retention, ...(hasCodec && { result: json<string>() }) } as const;
    const jobs = queue(kit.name('jobs'), json<string>(), options);
    const bus = await started(kit, 'shop');
    await bus.work(jobs, (job) => (job === 'bad' ? Promise.reject(new Reject('no')) : job)).ready();
    const payloads = ['bad', 'large'.repeat(100), 'a', 'b', 'c', 'd'];
    const sent = await Promise.all(payloads.map((job) => bus.enqueue(jobs, job)));
    await until('they are dropped', async () => (await bus.jobs(jobs).list()).jobs.length <= 1, WAIT_MS);
    const results = sent.map(({ id }) =>
      bus
        .job(jobs, id)
        .result()
        .catch(({ code }: { code: string }) => code),
    );
    expect(await Promise.all(results)).toEqual([
      'JOB_FAILED',
      ...payloads.slice(1).map((job) => (hasCodec ? job : undefined)),
    ]);
    await expect(bus.job(jobs, 'unknown').result()).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
  });

  it('reach the sender of jobs that the log-based store has dropped, before and after its first read', async () => {
    const options = { tracked: true, keepFinishedCount: 1, result: json<string>() } as const;
    const jobs = queue(kit.name('jobs'), json<string>(), options);
    const [worker, sender] = [await logBasedBus(kit), await logBasedBus(kit)];
    await worker.work(jobs, (job) => (job === 'bad' ? Promise.reject(new Reject('no')) : job)).ready();
    for (const round of ['first', 'second']) {
      const payloads = ['bad', round.repeat(100), round, 'last'];
      const handles = payloads.map((_, at) => sender.job(jobs, `job-${at}`));
      await Promise.all(payloads.map((job, at) => sender.enqueue(jobs, job, { id: `job-${at}`, key: 'one' })));
      await sender.enqueue(jobs, 'marker', { id: round, key: 'one' });
      const kept = async () => (await worker.jobs(jobs).list()).jobs.map(({ state }) => state).join();
      await until('they are dropped', async () => (await kept()) === 'completed', WAIT_MS);
      const results = handles.map((job) => job.result().catch(({ code }: { code: string }) => code));
      expect(await Promise.all(results)).toEqual(['JOB_FAILED', ...payloads.slice(1)]);
    }
  });

  it.each(['job', 'log-based'])('reach each sender of one id after the %s store has dropped the job', async (store) => {
    const options = { tracked: true, keepFinishedCount: 1, result: json<string>() } as const;
    const jobs = queue(kit.name('jobs'), json<string>(), options);
    const bus = await (store === 'job' ? started(kit, 'shop') : logBasedBus(kit));
    let release = (): void => {};
    const released = new Promise<void>((resolve) => (release = resolve));
    await bus.work(jobs, (job) => released.then(() => job)).ready();
    await bus.enqueue(jobs, 'first', { id: 'report', key: 'one' });
    await bus.enqueue(jobs, 'duplicate', { id: 'report', key: 'one' });
    await bus.enqueue(jobs, 'marker', { key: 'one' });
    release();
    await until('it is dropped', async () => (await bus.job(jobs, 'report').status()) === undefined, WAIT_MS);
    const read = () => bus.job(jobs, 'report').result().catch(String);
    expect([await read(), await read()]).toEqual(['first', 'first']);
  });
}

function describeFailures(kit: Kit): void {
  it('keep a failed job beside more successes than a queue keeps by default', async () => {
    const jobs = queue(kit.name('jobs'), json<boolean>(), { tracked: true, concurrency: 500 });
    const bus = await started(kit, 'shop');
    bus.work(jobs, (isValid) => (isValid ? undefined : Promise.reject(new Reject('no'))));
    await bus.enqueue(jobs, false, { id: 'bad' });
    await expect(bus.job(jobs, 'bad').result()).rejects.toMatchObject({ code: 'JOB_FAILED' });
    for (let batch = 0; batch < 5; batch++)
      await Promise.all(Array.from({ length: 2_001 }, () => bus.enqueue(jobs, true)));
    await until('all have finished', async () => (await bus.backlog(jobs)).jobs === 0, WAIT_MS);
    expect(await bus.jobs(jobs).counts()).toMatchObject({ completed: 10_000, failed: 1 });
  });

  it.each([{ keepFinishedMs: 1 }, { keepFinishedCount: 1 }])(
    'keep the checkpoint of a failed job with %j',
    async (retention) => {
      const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true, ...retention });
      const bus = await started(kit, 'shop');
      const checkpoints: unknown[] = [];
      bus.work(jobs, async (job, { checkpoint, saveCheckpoint }) => {
        if (job !== 'invoices' || checkpoints.push(checkpoint) > 1) return;
        await saveCheckpoint(80);
        throw new Reject('unknown currency');
      });
      for (const id of ['invoices', 'first', 'second']) await bus.enqueue(jobs, id, { id, key: 'one' });
      await until('a later job is dropped', async () => (await bus.job(jobs, 'first').status()) === undefined, WAIT_MS);
      await bus.deadLetters(`${jobs.name}.workers`).redrive();
      await until('the job has run again', () => checkpoints.length === 2, WAIT_MS);
      expect(checkpoints).toEqual([undefined, 80]);
    },
  );

  it.each([0, 100])('count a redriven member of a set once, if %d jobs are kept', async (keepFinishedCount) => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true, keepFinishedCount });
    const bus = await started(kit, 'shop');
    const idle = () => until('all have finished', async () => (await bus.backlog(jobs)).jobs === 0, WAIT_MS);
    let firstValid = 3;
    bus.work(jobs, (job) => (job < firstValid ? Promise.reject(new Reject('no')) : undefined));
    await Promise.all([0, 1, 2, 3].map((job) => bus.enqueue(jobs, job, { set: 's' })));
    await idle();
    firstValid = 1;
    await bus.deadLetters(`${jobs.name}.workers`).redrive();
    await idle();
    expect(await bus.jobSet(jobs, 's').counts()).toMatchObject({ completed: 3, failed: 1 });
  });

  it('warn that the name of an ended set gets no second final job', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true });
    const warnings: string[] = [];
    const bus = kit.bus('shop', { logger: { ...silentLogger, warn: (text) => void warnings.push(text) } });
    await bus.start();
    warnings.length = 0; // The engine may have warned about its options.
    const seal = () => bus.jobSet(jobs, 'nightly').seal({ queue: jobs, payload: 0 });
    await bus.enqueue(jobs, 1, { set: 'nightly' });
    expect({ first: await seal(), second: await seal(), warnings }).toEqual({
      first: true,
      second: false,
      warnings: [],
    });
    await bus.jobs(jobs).purge();
    await bus.enqueue(jobs, 2, { set: 'nightly' });
    expect(await seal()).toBe(false);
    expect(warnings).toEqual([expect.stringContaining('set "nightly" has already ended')]);
  });
}
