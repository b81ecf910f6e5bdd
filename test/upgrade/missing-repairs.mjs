import { expect } from '@jest/globals';
import { Reject, fixed, queue, text } from '@trunkline/bus';
import { waitFor } from './wait.mjs';

/** For a started bus whose job store predates `EngineQueue.admin`: each repair is rejected, and changes nothing. */
export async function expectRepairsUnsupported(bus) {
  const Payouts = queue('payouts', text(), { tracked: true, retry: { attempts: 3, backoff: fixed(3_600_000) } });
  bus.work(Payouts, (id) => Promise.reject(id === 'failed' ? new Reject('closed') : new Error('outage')));
  for (const id of ['failed', 'retrying']) {
    await bus.enqueue(Payouts, id, { id, tenant: 'acme' });
    await waitFor(`a job that is ${id}`, async () => (await bus.job(Payouts, id).status()).state === id);
  }
  const [jobs, failed] = [bus.jobs(Payouts), bus.job(Payouts, 'failed')];
  const before = await jobs.list({ payload: true });
  const repairs = {
    remove: () => failed.remove(),
    correct: () => failed.retry({ payload: 'other' }),
    clean: () => jobs.clean({ state: 'failed', tenant: 'other' }),
    counts: () => jobs.counts({ tenant: 'other' }),
    list: () => jobs.list({ state: ['failed', 'completed'] }),
    keepPayloads: () => bus.work(queue('kept', text(), { tracked: true, keepPayloads: true }), () => {}).ready(),
  };
  for (const [name, repair] of Object.entries(repairs)) {
    const outcome = await repair().catch(({ message }) => message);
    expect({ name, outcome }).toEqual({ name, outcome: expect.stringMatching(/^\[UNSUPPORTED\].*upgrade/) });
  }
  expect(await bus.job(Payouts, 'retrying').runNow()).toBe(false);
  expect(await jobs.list({ payload: true })).toEqual(before);
  expect(await jobs.list({ offset: 1, total: true })).toMatchObject({ jobs: [{ id: 'retrying' }], total: 2 });
  expect(await failed.retry()).toBe(true);
  await expect(failed.result()).rejects.toThrow('closed');
  expect(await jobs.clean({ state: 'failed' })).toBe(1);
}
