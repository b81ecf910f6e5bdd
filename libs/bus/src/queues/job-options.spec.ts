import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../core/contracts/codec.js';
import { queue } from '../core/contracts/contract.js';

const Media = queue('media', text(), { tracked: true });

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

it.each([{ kinds: 'resize' }, { olderThan: 60_000 }])('removes no job if clean is given %j', async (filter) => {
  const bus = harness.bus('shop');
  bus.work(Media, () => {});
  await bus.start();
  await bus.enqueue(Media, 'a');
  await harness.pass(1_000);
  await expect(bus.jobs(Media).clean({ state: 'completed', ...filter })).rejects.toThrow(
    /MISUSE.*media: clean has no option "\w+"; use (olderThanMs|state, olderThanMs, discardDeadLetters, kind, tenant or set)$/,
  );
  expect(await bus.jobs(Media).counts()).toMatchObject({ completed: 1 });
});

it.each([
  [{ maxAttempts: 3 }, 'media: retry has no option "maxAttempts"; use attempts or backoff'],
  [{ backoff: 500 }, 'media: retry.backoff must be the result of fixed() or exponential()'],
  [{ backoff: { type: 'fixed', delay: 500 } }, 'media: retry.backoff must be the result of fixed() or exponential()'],
])('rejects a job with the retry option %j', async (retry, message) => {
  const bus = harness.bus('shop');
  await bus.start();
  await expect(bus.enqueue(Media, 'a', { retry: retry as never })).rejects.toThrow(message);
});

it.each([
  [undefined, {}, 'kind "resize": the second argument must be a codec, got undefined'],
  [{ timeoutMs: 5 }, undefined, 'kind "resize": the second argument must be a codec, got Object'],
  [text(), null, 'kind "resize": the options must be an object, got null'],
  [
    text(),
    { concurrency: 2 },
    'kind "resize" has no option "concurrency"; use retry, timeoutMs, leaseMs, drainMs, result or output',
  ],
])('rejects an invalid definition of a kind (%#)', (codec, options, message) => {
  expect(() => queue('media', text()).jobKind('resize', codec as never, options as never)).toThrow(message);
});

it('rejects a failure hook that could never run, or whose option would be ignored', () => {
  const bus = harness.bus('shop');
  expect(() => bus.onJobFailed(undefined as never, () => {})).toThrow('must be a queue or kind, got undefined');
  expect(() => bus.onJobFailed(Media, undefined as never)).toThrow('the handler must be a function, got undefined');
  expect(() => bus.onJobFailed(Media, () => {}, { retry: { attempts: 1 } } as never)).toThrow(
    'onJobFailed media has no option "retry"; use concurrency, from, groupService or skipUndecodable',
  );
});

it('rejects a maxWaiting on a queue that spreads its jobs over partitions', () => {
  const options = { partitions: 4, maxWaiting: 10 };
  expect(() => queue('sync', text(), options)).toThrow(/MISUSE.*maxWaiting needs one partition.*omit partitions/);
  expect(queue('sync', text(), { ...options, tracked: true }).maxWaiting).toBe(10);
});

it('says how to move a log-based queue when it rejects a job with a kind', async () => {
  const bus = harness.bus('shop');
  const Owned = queue('owned', text(), { sharing: 'partitions' });
  await bus.start();
  await expect(bus.enqueue(Owned.jobKind('resize', text()), 'a')).rejects.toThrow(
    /UNSUPPORTED.*queues migrate <queue> --to job-store/,
  );
});
