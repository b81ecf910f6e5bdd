import { setImmediate as nextTick } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { PartitionDispatcher } from './partitions/dispatcher.js';
import { OwnershipGuard } from './ownership-guard.js';
import { StallDetector } from './stall-detector.js';

const message = {
  channel: 'c',
  partition: 0,
  key: null,
  value: null,
  headers: new Map(),
  timestampMs: 0,
  attempt: 1,
};

/** The timer runs only when a test calls `tick`. */
function setUp() {
  const time = { ms: 0, tick: () => {} };
  const clock = {
    nowMs: () => time.ms,
    monotonicMs: () => time.ms,
    after: (_: number, run: () => void) => ((time.tick = run), { cancel() {} }),
  };
  return { time, clock, guard: new OwnershipGuard(new StallDetector(clock, 10_000)) };
}

it('starts nothing after a stall until a later request is accepted, and then continues in order', async () => {
  const { time, clock, guard } = setUp();
  const started: number[] = [];
  const deliver = async ({ offset }: { offset: number }) => {
    if (started.push(offset) === 1) time.ms += 14_000;
  };
  const dispatcher = new PartitionDispatcher({
    order: 'none',
    concurrency: 1,
    clock,
    deliver,
    mayStart: () => guard.mayStart(),
  });
  const partition = dispatcher.assign('c', 0, 0);
  for (const offset of [0, 1, 2, 3]) partition.offer({ ...message, offset });
  await nextTick();
  time.ms += 500;
  guard.confirm(0);
  dispatcher.recheck();
  expect({ started, stalledMs: dispatcher.stalledMs }).toEqual({ started: [0], stalledMs: 500 });
  guard.confirm(14_000);
  dispatcher.recheck();
  await nextTick();
  expect(started).toEqual([0, 1, 2, 3]);
});

it('is confirmed although the process stalls again before each response', () => {
  const { time, guard } = setUp();
  time.ms = 14_000;
  expect(guard.mayStart()).toBe(false);
  time.ms = 28_000;
  expect([guard.confirm(14_000), guard.mayStart()]).toEqual([true, true]);
});

it('aborts once, and only after a process that woke up has had time to reach the server', () => {
  const { time, guard } = setUp();
  const abortedAt = [14_000, 16_000, 18_000, 20_000, 22_000].filter(
    (ms) => ((time.ms = ms), time.tick(), guard.suspend()),
  );
  expect(abortedAt).toEqual([20_000]);
});

it('does not count a stall against the deadline of a partition that is being released', async () => {
  const { time, clock } = setUp();
  let finish = () => {};
  const deliver = () => new Promise<void>((resolve) => (finish = resolve));
  const partition = new PartitionDispatcher({ order: 'none', concurrency: 1, clock, deliver }).assign('c', 0, 0);
  partition.offer({ ...message, offset: 0 });
  const released = partition.release(30_000);
  time.ms = 60_000;
  time.tick();
  await nextTick();
  finish();
  expect(await released).toBe(1);
});

it('reports the longest of the stalls that follow each other closely', () => {
  const { time, clock } = setUp();
  const stalls = new StallDetector(clock, 10_000);
  const after = (...stepsMs: number[]) => {
    for (const stepMs of stepsMs) {
      time.ms += stepMs;
      time.tick();
    }
    return stalls.recentStallMs();
  };
  expect(after(70_000)).toBe(70_000);
  expect(after(1_000, 3_000)).toBe(70_000);
  expect(after(...Array(11).fill(1_000))).toBeUndefined();
  expect(after(4_000)).toBe(4_000);
});
