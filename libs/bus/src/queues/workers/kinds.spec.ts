import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { text } from '../../core/contracts/codec.js';
import { queue } from '../../core/contracts/contract.js';
import { Reject } from '../../core/errors/error.js';
import { fixed } from '../../core/options/retry.js';

const Media = queue('media', text(), { concurrency: 4, retry: { attempts: 3, backoff: fixed(100) } });
const Resize = Media.jobKind('resize', text());
const Caption = Media.jobKind('caption', text());

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

it('applies a stored concurrency to all kinds together', async () => {
  const bus = harness.bus('shop');
  let running = 0;
  const hold = async (): Promise<void> => {
    running += 1;
    await new Promise<void>((resolve) => harness.clock.after(10_000, resolve));
    running -= 1;
  };
  for (const kind of [Resize, Caption]) bus.work(kind, hold);
  await bus.start();
  await bus.group(Media).setLimits({ concurrency: 2 });
  await harness.pass(1_000);
  for (const kind of [Resize, Caption, Resize, Caption, Resize, Caption]) await bus.enqueue(kind, 'a');
  await harness.pass(1_000);
  expect(running).toBe(2);
  await bus.group(Caption).setLimits({ concurrency: 5 });
  await harness.pass(1_000);
  expect(running).toBe(5);
  await harness.pass(30_000);
});

it('opens the breaker for the failures of any kind, and loses no job to the outage', async () => {
  const bus = harness.bus('shop');
  let isDown = true;
  let lastState: string | undefined;
  const run = (): void => {
    if (isDown) throw new Error('down');
    lastState = worker.health().breaker;
  };
  const worker = bus.work(Resize, run, { breaker: true });
  bus.work(Caption, run, { breaker: true });
  await bus.start();
  for (let count = 0; count < 20; count++) await bus.enqueue(Caption, 'a');
  await harness.pass(10_000);
  expect(worker.health().breaker).not.toBe('closed');
  isDown = false;
  await harness.pass(60_000);
  expect({ ...worker.health(), lastState }).toMatchObject({ lastState: 'closed', handled: 20, deadLettered: 0 });
});

it("calls a kind's hook in one instance for its own failures, and the queue's hook for all", async () => {
  const seen: string[] = [];
  const buses = [harness.bus('shop'), harness.bus('shop')];
  for (const bus of buses) {
    for (const kind of [Resize, Caption]) bus.work(kind, () => Promise.reject(new Reject('no')));
    bus.onJobFailed(Resize, (job) => void seen.push(`resize: ${job}`));
    bus.onJobFailed(Media, (job, { kind }) => void seen.push(`media: ${kind} ${job}`));
    await bus.start();
  }
  await buses[0]!.enqueue(Resize, 'a');
  await buses[0]!.enqueue(Caption, 'b');
  await harness.pass(1_000);
  expect(seen.toSorted()).toEqual(['media: caption b', 'media: resize a', 'resize: a']);
});

it('is unhealthy while a hook keeps failing, and still handles later failures', async () => {
  const bus = harness.bus('shop');
  const seen: string[] = [];
  let isBroken = true;
  bus.work(Resize, () => Promise.reject(new Reject('no')));
  bus.onJobFailed(Resize, (job) => {
    if (isBroken && job === 'a') throw new Error('database is down');
    seen.push(job);
  });
  await bus.start();
  for (const job of ['a', 'b']) await bus.enqueue(Resize, job);
  await harness.pass(10_000);
  expect({ seen, status: bus.health().status }).toEqual({ seen: ['b'], status: 'down' });
  isBroken = false;
  await harness.pass(30_000);
  expect({ seen, status: bus.health().status }).toEqual({ seen: ['b', 'a'], status: 'up' });
});
