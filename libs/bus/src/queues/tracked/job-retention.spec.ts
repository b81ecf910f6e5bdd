import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { Reject } from '../../core/errors/error.js';
import { retentionOf } from './job-retention.js';

const DAY_MS = 86_400_000;

it.each([
  [{}, 366 * DAY_MS, 10_000],
  [{ keepFinishedMs: 0, keepFinishedCount: 5 }, 366 * DAY_MS, 5],
  [{ keepFailedCount: 7 }, 366 * DAY_MS, 7],
  [{ keepFailedMs: DAY_MS }, DAY_MS, 10_000],
])('with %j, keeps failed jobs for %i ms, and at most %i', (options, keepMs, keepCount) => {
  expect(retentionOf(queue('invoices', text(), { tracked: true, ...options })).failed).toEqual({ keepMs, keepCount });
});

it('keeps a failed job after the completed ones of its day have expired', async () => {
  const [world, Invoices] = [new BusWorld({ jobStore: true }), queue('invoices', text(), { tracked: true })];
  const bus = world.bus();
  bus.work(Invoices, (job) => (job === 'bad' ? Promise.reject(new Reject('no')) : undefined));
  await bus.start();
  for (const id of ['bad', 'good']) await bus.enqueue(Invoices, id, { id });
  await world.pass(2 * DAY_MS);
  expect((await bus.jobs(Invoices).list()).jobs).toMatchObject([{ id: 'bad', state: 'failed' }]);
  await world.close();
});
