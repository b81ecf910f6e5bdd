import { expect, it } from '@jest/globals';
import { type JobState, type JobStatus, type JobTimes, Reject, json, queue, text } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS } from '../kit.js';
import { TRACKED, adminAndWorker, reaches } from './job-repairs.js';

type Field = keyof JobStatus | keyof JobTimes;

/**
 * The stores that report each field of a status. A new field does not compile until it is listed here, and then fails
 * the test until each of those stores reports it for one of the jobs.
 */
const STORES: Record<Field, 'all' | 'job store'> = {
  id: 'all',
  kind: 'job store',
  tenant: 'job store',
  set: 'job store',
  priority: 'job store',
  state: 'all',
  attempt: 'all',
  maxAttempts: 'all',
  progress: 'all',
  error: 'all',
  stack: 'all',
  times: 'all',
  payload: 'all',
  payloadError: 'all',
  enqueuedAtMs: 'all',
  dueAtMs: 'all',
  startedAtMs: 'all',
  retryAtMs: 'all',
  finishedAtMs: 'all',
};

const TIME = expect.any(Number);
const STARTED = { attempt: 1, progress: 50, times: { enqueuedAtMs: TIME, startedAtMs: TIME } };
const FINISHED = { ...STARTED, times: { ...STARTED.times, finishedAtMs: TIME } };
const failure = (code: string): object => ({
  error: { code, text: expect.stringContaining('planned') },
  stack: expect.stringContaining('planned'),
});

/** The status of the job whose id and payload are the name of its state, without the fields that all jobs share. */
const EXPECTED: Record<JobState, object> = {
  delayed: { attempt: 0, times: { enqueuedAtMs: TIME, dueAtMs: TIME } },
  running: STARTED,
  waiting: { attempt: 0, times: { enqueuedAtMs: TIME } },
  retrying: { ...STARTED, ...failure('HANDLER_FAILED'), times: { ...STARTED.times, retryAtMs: TIME } },
  completed: FINISHED,
  failed: { ...FINISHED, ...failure('REJECTED') },
  cancelled: { attempt: 0, times: { enqueuedAtMs: TIME, dueAtMs: TIME, finishedAtMs: TIME } },
};

/** Every store must report the same statuses, although each copies the optional fields in its own code. */
export function describeJobStatuses(kit: Kit): void {
  it('a status is the same on every store, in every state, and has every field', async () => {
    const hasJobStore = kit.tested.hasJobStore === true;
    const options = { ...TRACKED, keepPayloads: true, priorities: true } as const;
    const reports = queue(kit.name('reports'), text(), options);
    const jobs = hasJobStore ? reports.jobKind('monthly', text()) : reports;
    const scope = hasJobStore ? { tenant: 'acme', set: 'march', priority: 1 } : {};
    const [admin, worker] = await adminAndWorker(kit);
    const gate = new Gate();
    worker.work(jobs, async (state, message) => {
      await message.progress(50);
      if (state === 'running') await gate.passed;
      if (state === 'retrying') throw new Error('planned');
      if (state === 'failed') throw new Reject('planned');
    });

    const states = Object.keys(EXPECTED) as JobState[];
    for (const id of states) {
      const delay = (id === 'delayed' || id === 'cancelled') && { delayMs: 3_600_000 };
      await admin.enqueue(jobs, id, { id, key: id === 'waiting' ? 'running' : id, ...scope, ...delay });
    }
    // The store learns of `keepPayloads` from the worker, so the cancellation waits until that has run a job.
    await reaches(admin.job(jobs, 'completed'), 'completed');
    await admin.job(jobs, 'cancelled').cancel();
    for (const state of states) await reaches(admin.job(jobs, state), state);
    await until('the progress is stored', async () => (await admin.job(jobs, 'running').status())?.progress, WAIT_MS);
    const statuses = await Promise.all(states.map((id) => admin.job(jobs, id).status({ payload: true })));
    const misread = queue(reports.name, json(), options);
    const reader = kit.bus('reader');
    await reader.start();
    const unreadable = await reader
      .job(hasJobStore ? misread.jobKind('monthly', json()) : misread, 'failed')
      .status({ payload: true });
    gate.open();

    const shared = { maxAttempts: 3, ...scope, ...(hasJobStore && { kind: 'monthly' }) };
    expect(statuses).toEqual(states.map((id) => ({ id, state: id, payload: id, ...shared, ...EXPECTED[id] })));
    const reported = [...statuses, unreadable].flatMap((status) => Object.keys({ ...status, ...status?.times }));
    const fields = Object.entries(STORES).flatMap(([field, stores]) => (stores === 'all' || hasJobStore ? field : []));
    expect(new Set(reported)).toEqual(new Set(fields));
  });
}
