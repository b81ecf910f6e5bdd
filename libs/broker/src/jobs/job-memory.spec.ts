import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { INTERNAL_ID_PREFIX } from '@trunkline/job-store';
import { ApiError, utf8 } from '@trunkline/kernel';
import { startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { jobsOf, purge, TestQueue, YEAR_MS } from '../../test/test-queue.js';
import { JobMemory } from './job-memory.js';
import type { QueueLoader } from './queue-loader.js';

const BYTES_MAX = 100_000;
const ERROR = { code: 'HANDLER_FAILED', text: 'unavailable '.repeat(40) };
let node: TestBroker;
const large = new TestQueue(() => node, 'large');
const small = new TestQueue(() => node, 'small');
const stats = () => node.broker.components.jobs.stats();

beforeEach(async () => {
  node = await startTestBroker({ config: { 'trunkline.job.store.max.bytes': `${BYTES_MAX}` } });
  for (const queue of [large, small]) await queue.create().then(() => queue.jobs());
});
afterEach(() => node.stop());

it('rejects only the jobs of the queue that has filled the store, and still takes its schedules', async () => {
  await large.add(jobsOf(1_500, () => ({ value: '' })));
  await expect(large.add([{ value: '' }])).rejects.toThrow(/job store .*is full.*purge large,/);
  await large.add([{ id: `${INTERNAL_ID_PREFIX}hourly`, value: '' }], { compression: 'gzip' });
  await small.add(jobsOf(20, (index) => ({ id: `${index}`, value: '' })));
  await small.drain();
  expect({ small: await small.counts(), fullCount: stats().fullCount, problems: large.problems }).toEqual({
    small: { completed: 20 },
    fullCount: 1,
    problems: [expect.stringContaining('purge large,')],
  });
});

it('forgets the oldest completed jobs for new ones, before any failed job', async () => {
  await large.add(jobsOf(20, (index) => ({ id: `failed-${index}`, value: '' })));
  await large.settle(...(await large.claim()).map(({ token }) => ({ kind: 'fail' as const, token, error: ERROR })));
  for (let round = 0; round < 20; round++) {
    await large.add(jobsOf(50, (index) => ({ id: `${round}-${index}`, value: '' })));
    await large.drain();
  }
  const [failed, first, last] = await Promise.all(['failed-0', '0-0', '19-0'].map((id) => large.lookup(id)));
  expect({ error: failed?.error, first, last: last?.state }).toEqual({ error: ERROR, last: 'completed' });
  expect(stats().evictedCount).toBe(1_000 - (await large.counts()).completed!);
});

it('rejects no job for the sake of a queue that is about to shrink, until the store is overdrawn', () => {
  const memory = new JobMemory(100, () => {});
  const [settled, sweeping] = [false, true].map((isShrinking) => ({ isShrinking, isReplaying: false, evict: () => 0 }));
  const rejections = (settledBytes: number, sweepingBytes: number) => {
    memory.charge(settled!, settledBytes);
    memory.charge(sweeping!, sweepingBytes);
    return [memory.rejects(settled!), memory.rejects(sweeping!)];
  };
  expect(rejections(51, 51)).toEqual([false, false]);
  expect(rejections(100, 10)).toEqual([true, false]);
  expect(rejections(60, 65)).toEqual([true, true]);
});

it('still bounds each queue during a replay', () => {
  const memory = new JobMemory(100, () => {});
  const [settled, small, large] = [false, true, true].map((isReplaying) => ({
    isReplaying,
    isShrinking: isReplaying,
    evict: () => 0,
  }));
  const rejections = (settledBytes: number, largeBytes: number) => {
    memory.charge(settled!, settledBytes);
    memory.charge(small!, 20);
    memory.charge(large!, largeBytes);
    return [settled, small, large].map((user) => memory.rejects(user!));
  };
  expect(rejections(40, 100)).toEqual([false, false, true]);
  expect(rejections(100, 50)).toEqual([true, false, true]);
  expect(rejections(40, 140)).toEqual([true, true, true]);
});

it.each([
  ['has been purged since', true, 'accepted'],
  ['is still there', false, 'POLICY_VIOLATION'],
])('takes jobs while another queue replays a backlog that %s', async (_, isPurged, outcomeAfterLoad) => {
  const send = () =>
    small.add([{ value: '' }]).then(
      () => 'accepted',
      (error: Error) => error.message,
    );
  await small.add(jobsOf(300, () => ({ value: '' })));
  await large.add(jobsOf(1_300, () => ({ value: '' })));
  await large.counts();
  await (isPurged ? purge(await large.jobs(), true) : large.claim({ count: 1 }));

  // The replay reads one batch at a time, and a job arrives when it has overdrawn the store.
  const { log } = large.partition;
  const read = log.read.bind(log);
  let outcomeDuringLoad: string | undefined;
  jest.spyOn(log, 'read').mockImplementation(async (from, to) => {
    if (stats().memoryBytes > 1.25 * BYTES_MAX) outcomeDuringLoad ??= await send();
    return read(from, to, 1, true);
  });
  (large.partition.queue as QueueLoader).close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'a new epoch'));
  await large.counts();
  expect(outcomeDuringLoad).toBe('accepted');
  expect(await send()).toContain(outcomeAfterLoad);
});

it('keeps offloaded errors, progress and output through retention and a restart', async () => {
  await large.add(jobsOf(60, (index) => ({ id: `${index}`, value: '' })));
  const leases = await large.claim();
  const words = Array.from({ length: 200 }, (_, index) => `word ${index}`);
  const progress = JSON.stringify('p'.repeat(900));
  await large.run((jobs, now) => {
    for (const { token } of leases) {
      jobs.emit(token, 0, words.map(utf8));
      jobs.progress(token, progress);
      jobs.settle({ kind: 'retry', token, attempt: 2, delayMs: YEAR_MS, error: ERROR }, now);
    }
  });
  await until('the sweep has ended', () => stats().memoryBytes < BYTES_MAX / 2);
  await large.add([{ value: 'x'.repeat(900_000) }]);
  await large.drain();
  const { endOffset } = large.partition.log;
  await large.applyRetention(Date.now() + YEAR_MS);
  await node.restart();
  expect(await large.lookup('7')).toMatchObject({ progress, error: ERROR, failedAttempts: [{ error: ERROR }] });
  expect(await large.output('7')).toEqual(words.map((word) => `1 ${word}`));
  expect(large.partition.log.startOffset).toBe(endOffset);
});

it('reports a queue that is loading as such, and not as empty', async () => {
  await large.add(jobsOf(10, () => ({ value: '' })));
  (large.partition.queue as QueueLoader).close(new ApiError('NOT_LEADER_OR_FOLLOWER', 'a new epoch'));
  const loading = large.jobs();
  expect(stats()).toMatchObject({ loadingCount: 1, queues: [{ topic: 'small' }] });
  await loading;
  await large.counts();
  expect(stats()).toMatchObject({ loadingCount: 0, queues: [{}, { counts: { waiting: 10 } }] });
});
