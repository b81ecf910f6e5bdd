// A replacement that waits for a run, a schedule that skips times, and the retention of failed and of awaited jobs.
import { Reject, every, json, queue } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';
import { HOUR_MS, keptForever } from '../jobs.mjs';

const Pages = keptForever(queue('pages', json(), { tracked: true, keepFinishedCount: 1 }));
const Invoices = keptForever(queue('invoices', json(), { tracked: true }));
const Syncs = keptForever(queue('syncs', json(), { tracked: true }));

async function openPages(engine) {
  const stored = await engine.capabilities.jobs.find('pages');
  const worker = await stored.join({ leaseMs: HOUR_MS, onRevoked: () => {} });
  const claim = async () =>
    (await worker.claim({ count: 9, bytes: 1e6, perKeyMax: 1 }, AbortSignal.timeout(60_000))).jobs;
  return { worker, claim };
}

export async function write(store) {
  const { bus, engine } = await store.startBus('pacing');
  await bus.enqueue(Pages, 'stale', { id: 'page' });
  const [{ token }] = await (await openPages(engine)).claim();
  // The reader finds the token in the payload.
  await bus.enqueue(Pages, token, { id: 'page', ifExists: 'replace' });
  await bus.enqueue(Pages, 'other', { id: 'other' });

  await bus.schedules(Syncs).set('sync', { recurrence: every(HOUR_MS), payload: 1, skipIfWaiting: true });

  const worker = bus.work(Invoices, () => Promise.reject(new Reject('invalid')));
  await bus.enqueue(Invoices, 1, { id: 'bad' });
  await waitFor('the failed invoice', async () => (await bus.jobs(Invoices).counts()).failed === 1);
  await worker.close(10_000);
}

export async function read(store) {
  const { bus, engine } = await store.startBus('pacing');
  const { payload: token } = await bus.job(Pages, 'page').status({ payload: true });
  const { worker, claim } = await openPages(engine);
  await worker.settle([{ kind: 'complete', partition: 0, token }]);
  return {
    // The replacement gets its turn only at the end of that lease.
    order: (await claim()).map(({ id }) => id),
    skipIfWaiting: (await bus.schedules(Syncs).get('sync')).skipIfWaiting,
    isRetried: await bus.job(Invoices, 'bad').retry(),
  };
}

export const expected = () => ({ order: ['other', 'page'], skipIfWaiting: true, isRetried: true });
