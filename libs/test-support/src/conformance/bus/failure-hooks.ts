import { describe, expect, it } from '@jest/globals';
import { type DeadLetter, type JobFailure, Reject, RetryLater, json, queue, text } from '@trunkline/bus';
import { until } from '../../until.js';
import { type Kit, WAIT_MS, atLeast } from '../kit.js';
import { started } from './tracked-jobs.js';

const reject = (): Promise<never> => Promise.reject(new Reject('no paper'));

/** They need no job store. */
export function describeFailureHooks(kit: Kit): void {
  describe('failure hooks', () => {
    describeDelivery(kit);
    describeCauses(kit);
  });
}

function describeDelivery(kit: Kit): void {
  it('run in each service, also for a job that failed before they started', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true, partitions: 1 });
    const bus = await started(kit, 'worker');
    const worker = bus.work(jobs, reject);
    await bus.enqueue(jobs, 'report', { id: 'a', key: 'k' });
    await until('the job has failed', () => worker.health().deadLettered === 1, WAIT_MS);
    await bus.drain(WAIT_MS);
    const seen: object[] = [];
    for (const service of ['shop', 'audit']) {
      (await started(kit, service)).onJobFailed(jobs, (payload, { jobId, key, error, attempts }) => {
        seen.push({ service, payload, jobId, key, code: error.code, attempts });
      });
    }
    const failure = { payload: 'report', jobId: 'a', key: 'k', code: 'REJECTED', attempts: 1 };
    const expected = ['shop', 'audit'].map((service) => ({ service, ...failure }));
    expect(await atLeast(2, seen)).toEqual(expect.arrayContaining(expected));
  });

  it('are retried without touching the dead letters, and run again if a redriven job fails', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { partitions: 1 });
    const bus = await started(kit, 'shop');
    const attempts: number[] = [];
    bus.work(jobs, reject);
    const hook = bus.onJobFailed(jobs, (_, { attempt }) => {
      if (attempts.push(attempt) === 1) throw new RetryLater(1);
      if (attempts.length === 3) throw new Reject('skip it');
    });
    await bus.enqueue(jobs, 'a');
    await until('the hook has succeeded', () => hook.health().handled === 1, WAIT_MS);
    const box = bus.deadLetters(`${jobs.name}.workers`);
    expect(await box.redrive()).toMatchObject({ redriven: 1 });
    expect(await atLeast(3, attempts)).toEqual([1, 2, 1]);
    const letters: DeadLetter[] = [];
    for await (const letter of box.list()) letters.push(letter);
    expect(letters).toMatchObject([{ isRedriven: true }, { isRedriven: false }]);
    expect(await box.discardAll()).toBe(1);
  });
}

function describeCauses(kit: Kit): void {
  it('run for a job that expired, which has no dead letter', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { tracked: true, partitions: 1 });
    const [api, worker] = await Promise.all([started(kit, 'api'), started(kit, 'worker')]);
    const seen: string[] = [];
    await api.onJobFailed(jobs, (job, { jobId, error }) => void seen.push(`${job} ${jobId} ${error.code}`)).ready();
    await api.enqueue(jobs, 'late', { id: 'a', expiresAt: new Date(1) });
    worker.work(jobs, () => {});
    expect(await atLeast(1, seen)).toEqual(['late a EXPIRED']);
    expect(await api.deadLetters(`${jobs.name}.workers`).discardAll()).toBe(0);
    if (kit.tested.hasJobStore !== true) return;
    const job = api.job(jobs, 'a');
    await expect(job.result()).rejects.toMatchObject({ code: 'JOB_FAILED' });
    expect(await job.status()).toMatchObject({ state: 'failed', attempt: 0 });
  });

  it('run for a job whose payload cannot be decoded', async () => {
    const jobs = queue(kit.name('jobs'), json<string>(), { partitions: 1 });
    const [sender, bus] = await Promise.all([started(kit, 'sender'), started(kit, 'shop')]);
    const seen: [unknown, JobFailure][] = [];
    bus.work(jobs, () => {});
    bus.onJobFailed(jobs, (job, failure) => void seen.push([job, failure]));
    await sender.enqueue(queue(jobs.name, text(), { partitions: 1 }), '{');
    const [job, { payloadError, attempts }] = (await atLeast(1, seen))[0]!;
    expect({ job, code: payloadError?.code, attempts }).toEqual({ job: undefined, code: 'DECODE_FAILED', attempts: 0 });
  });
}
