import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { createRemoteBus, unavailable } from '../../../test/remote-bus.js';
import type { Bus } from '../../bus.js';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { Reject } from '../../core/errors/error.js';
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

it('leaves no dead letter of a job that fails before its worker is notified of the cancellation', async () => {
  await startWorker(createRemoteBus(world, { joinOptions: { onRevoked: () => {} } }));
  await admin.enqueue(Pages, 'page', ADA);
  await world.pass(50);
  await admin.tenant(Pages, 'ada').erase();
  await world.pass(1_000);
  expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: [] });
});

it('closes a dead letter that was being written during the erasure', async () => {
  await startWorker(createRemoteBus(world, { beforePublish: () => sleep(world.clock, 200) }));
  await admin.enqueue(Pages, 'page', ADA);
  await world.pass(150);
  expect(await admin.tenant(Pages, 'ada').erase()).toMatchObject({ jobs: 1, deadLetters: 0 });
  await world.pass(1_000);
  expect(await remains()).toEqual({ jobs: 0, schedules: 0, letters: ['closed'] });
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
      purge: failing(inner.purge.bind(inner)),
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

it('does not push the finished jobs of other tenants out of their retention', async () => {
  const Brief = queue('brief', text(), { tracked: true, keepFinishedCount: 100 });
  admin.work(Brief, () => {});
  await admin.enqueue(Brief, 'page', { tenant: 'bob' });
  await Promise.all(Array.from({ length: 150 }, () => admin.enqueue(Brief, 'page', { ...ADA, delayMs: 60_000 })));
  await world.pass(10);
  expect(await admin.tenant(Brief, 'ada').erase()).toMatchObject({ jobs: 150 });
  expect((await admin.jobs(Brief).list()).jobs).toMatchObject([{ tenant: 'bob', state: 'completed' }]);
});

it('erases a waiting job whose sender gave it no id', async () => {
  const sender = world.bus('sender');
  await sender.start();
  await sender.enqueue(queue('pages', text()), 'page', ADA);
  expect(await admin.tenant(Pages, 'ada').erase()).toMatchObject({ jobs: 1 });
  expect(await admin.jobs(Pages).counts()).toMatchObject({ waiting: 0 });
});
