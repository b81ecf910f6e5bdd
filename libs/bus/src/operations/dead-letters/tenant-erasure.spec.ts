import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { createRemoteBus, unavailable } from '../../../test/remote-bus.js';
import type { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { Reject } from '../../core/errors/error.js';
import type { JobWorker } from '../../core/port/job-store.js';
import { every } from '../../queues/schedules/recurrence.js';

const Pages = queue('pages', text(), { tracked: true });
const ADA = { tenant: 'ada' };

let world: BusWorld;
let admin: Bus;
beforeEach(async () => {
  world = new BusWorld({ jobStore: true });
  admin = world.bus('admin');
  await admin.start();
});
afterEach(() => world.close());

/** Runs a worker that rejects each job after 100 ms. */
async function startWorker(bus: Bus): Promise<void> {
  bus.work(Pages, () => sleep(world.clock, 100).then(() => Promise.reject(new Reject('unreadable'))));
  await bus.start();
}

async function remains() {
  const letters = await Array.fromAsync(admin.deadLetters('pages.workers').list());
  return {
    jobs: (await admin.jobs(Pages).list(ADA)).jobs.length,
    schedules: (await admin.schedules(Pages).list()).items.length,
    letters: letters.map(({ isRedriven }) => (isRedriven ? 'closed' : 'open')),
  };
}

it.each([
  { when: 'before its job fails', eraseAtMs: 50 },
  { when: 'while it is being written', eraseAtMs: 150 },
])('closes a dead letter if its worker misses an erasure $when', async ({ eraseAtMs }) => {
  const faults = { joinOptions: { onRevoked: () => {} }, beforePublish: () => sleep(world.clock, 200) };
  await startWorker(createRemoteBus(world, faults));
  await admin.enqueue(Pages, 'page', ADA);
  await world.pass(eraseAtMs);
  expect(await admin.tenant(Pages, 'ada').erase()).toMatchObject({ jobs: 1, deadLetters: 0 });
  await world.pass(2_000);
  expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: ['closed'] });
});

it('keeps the dead letter of a job open if the store cannot confirm its lease', async () => {
  await startWorker(createRemoteBus(world, { worker: () => ({ renew: unavailable }) }));
  await admin.enqueue(Pages, 'page', { ...ADA, id: 'a' });
  await world.pass(200);
  expect(await remains()).toEqual({ jobs: 1, schedules: 0, letters: ['open'] });
  expect(await admin.jobs(Pages).counts()).toMatchObject({ failed: 1 });
});

it('erases the rest in a second call, whichever request of the first one has failed', async () => {
  await startWorker(world.bus('worker'));
  let left = Infinity;
  const failing =
    <Args extends unknown[], T>(request: (...args: Args) => Promise<T>) =>
    (...args: Args) =>
      left-- > 0 ? request(...args) : unavailable();
  const crashing = createRemoteBus(world, {
    queue: (inner) => ({
      list: failing(inner.list.bind(inner)),
      change: failing(inner.change.bind(inner)),
      tenants: { ...inner.tenants, eraseJobs: failing((name: string) => inner.tenants.eraseJobs(name)) },
      clean: failing(inner.clean.bind(inner)),
    }),
  });
  await crashing.start();
  let crashes = 0;
  for (let hasCrashed = true; hasCrashed; crashes++) {
    await admin.schedules(Pages).set('daily', { ...ADA, recurrence: every(86_400_000), payload: 'tick' });
    await admin.enqueue(Pages, 'failed', ADA);
    await world.pass(150);
    await Promise.all([admin.enqueue(Pages, 'running', ADA), admin.enqueue(Pages, 'late', { ...ADA, delayMs: 500 })]);
    await world.pass(10);
    left = crashes;
    hasCrashed = await crashing
      .tenant(Pages, 'ada')
      .erase()
      .then(
        () => false,
        () => true,
      );
    if (hasCrashed) await admin.tenant(Pages, 'ada').erase();
    await world.pass(1_000);
    expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: Array(crashes + 1).fill('closed') });
  }
  expect(crashes).toBeGreaterThan(8);
});

it('also erases a failed job that is retried during the erasure', async () => {
  await startWorker(world.bus('worker'));
  await admin.enqueue(Pages, 'page', { ...ADA, id: 'a' });
  await world.pass(150);
  const racing = createRemoteBus(world, {
    queue: (inner) => ({
      clean: async (cleaning) => (
        cleaning.olderThanMs === 0 && (await admin.job(Pages, 'a').retry()),
        inner.clean(cleaning)
      ),
    }),
  });
  await racing.start();
  await racing.tenant(Pages, 'ada').erase();
  await world.pass(1_000);
  expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: ['closed'] });
});

it.each([
  { what: 'its job fails', startAtMs: 50, before: () => sleep(world.clock, 100) },
  { what: 'its dead letter is redriven', startAtMs: 150, after: () => admin.deadLetters('pages.workers').redrive() },
])('leaves nothing of a tenant if $what during the erasure', async ({ startAtMs, before, after }) => {
  await startWorker(world.bus('worker'));
  await admin.enqueue(Pages, 'page', { ...ADA, id: 'a' });
  await world.pass(startAtMs);
  await admin.jobs(Pages).clean({ state: 'failed' }); // A redrive then adds a new job.
  const racing = createRemoteBus(world, {
    queue: ({ tenants }) => ({
      tenants: {
        ...tenants,
        eraseJobs: async (name) => {
          await before?.();
          await tenants.eraseJobs(name);
          await after?.();
        },
      },
    }),
  });
  await racing.start();
  await Promise.all([racing.tenant(Pages, 'ada').erase(), world.pass(1_000)]);
  expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: ['closed'] });
});

it('erases a waiting job whose sender gave it no id', async () => {
  const sender = world.bus('sender');
  await sender.start();
  await sender.enqueue(queue('pages', text()), 'page', ADA);
  expect(await admin.tenant(Pages, 'ada').erase()).toMatchObject({ jobs: 1 });
  expect(await admin.jobs(Pages).counts()).toMatchObject({ waiting: 0 });
});

it('erases the job that a run sends before its worker learns of the erasure', async () => {
  const [worker, runs, sent] = [
    createRemoteBus(world, { joinOptions: { onRevoked: () => {} } }),
    [] as string[],
    gate(),
  ];
  const erased = gate();
  worker.work(Pages, async (page) => {
    runs.push(page);
    await erased.promise;
    if (page === 'first') await worker.enqueue(Pages, 'second', ADA).then(() => sent.resolve());
  });
  await worker.start();
  await admin.enqueue(Pages, 'first', ADA);
  await world.pass(10);
  const racing = afterCancellations(async () => {
    erased.resolve();
    await sent.promise;
    await sleep(world.clock, 25_000); // Longer than one slowdown of the tenant.
  });
  await racing.start();
  await Promise.all([racing.tenant(Pages, 'ada').erase(), world.pass(60_000)]);
  expect({ runs, ...(await remains()) }).toEqual({ runs: ['first'], jobs: 0, schedules: 0, letters: [] });
});

it("keeps a tenant's pause and its longer slowdown", async () => {
  const tenant = admin.tenant(Pages, 'ada');
  await Promise.all([admin.enqueue(Pages, 'page', ADA), tenant.pause(), tenant.slow(60_000)]);
  await tenant.erase();
  expect(await tenant.status()).toMatchObject({ isPaused: true, slowedUntilMs: world.clock.nowMs() + 60_000 });
});

it.each(['schedule', 'seal'])('adds no job for a %s that a worker has claimed before the erasure', async (carrier) => {
  const slowClaims = (inner: JobWorker): Partial<JobWorker> => ({
    async claim(...args) {
      const claimed = await inner.claim(...args);
      if (claimed.jobs.length > 0) await sleep(world.clock, 200);
      return claimed;
    },
  });
  if (carrier === 'seal') await admin.jobSet(Pages, 'import').seal({ ...ADA, queue: Pages, payload: 'end' });
  else await admin.schedules(Pages).set('sync', { ...ADA, recurrence: every(60_000), payload: 'tick' });
  await world.pass(60_000);
  await startWorker(createRemoteBus(world, { worker: slowClaims }));
  await world.pass(100);
  await admin.tenant(Pages, 'ada').erase();
  await world.pass(2_000);
  expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: [] });
});

function gate() {
  return Promise.withResolvers<void>();
}

/** A bus whose erasure runs `action` each time that it has cancelled the unfinished jobs. */
function afterCancellations(action: () => Promise<void>): Bus {
  return createRemoteBus(world, {
    queue: ({ tenants }) => ({ tenants: { ...tenants, eraseJobs: (name) => tenants.eraseJobs(name).then(action) } }),
  });
}
