import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../../../bus.js';
import { text } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import { RetryLater } from '../../../core/errors/error.js';
import type { EnqueueOptions } from '../../../core/options/send-options.js';

const Media = queue('media', text());
const [Resize, Caption] = [Media.jobKind('resize', text()), Media.jobKind('caption', text())];
let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
let finishJobs = (): void => {};
afterEach(() => (finishJobs(), harness.close()));

const runUntilEnd = (): Promise<void> => new Promise((resolve) => (finishJobs = resolve));

it('names an unhandled kind in the health of a worker that always has a job running', async () => {
  const bus = harness.bus('shop');
  const handler = bus.work(Media, () => new Promise<void>((resolve) => harness.clock.after(60_000, resolve)));
  await bus.start();
  await bus.enqueue(Media, 'long');
  await bus.enqueue(Resize, 'a');
  await harness.pass(31_000);
  handler.health();
  await harness.pass(100);
  const { notice } = handler.health();
  await harness.pass(60_000);
  expect(notice).toContain('"resize"');
});

/** Reads the health twice a minute, as a probe does, and returns the last status. */
async function probe(bus: Bus, minutes: number): Promise<string> {
  for (let step = 0; step < 2 * minutes; step++) {
    bus.health();
    await harness.pass(30_000);
  }
  return bus.health().status;
}

async function worker(start: (bus: Bus) => unknown): Promise<Bus> {
  const bus = harness.bus('shop');
  start(bus);
  await bus.start();
  return bus;
}

it('is down once no worker has taken a kind for ten minutes, also if it is saturated, until one starts', async () => {
  const bus = await worker((each) => each.work(Media, runUntilEnd, { concurrency: 1 }));
  await bus.enqueue(Media, 'long');
  await bus.enqueue(Resize, 'a');
  expect(await probe(bus, 9)).toBe('up');
  expect(await probe(bus, 3)).toBe('down');
  expect(bus.health().lanes[0]!.reason).toContain('no worker has taken jobs of these kinds for 10 minutes: "resize"');
  await worker((each) => each.work(Resize, () => {}));
  expect(await probe(bus, 1)).toBe('up');
});

it('is down if several workers are idle and none handles the kind', async () => {
  const bus = await worker((each) => each.work(Caption, () => {}));
  await worker((each) => each.work(Caption, () => {}));
  await bus.enqueue(Resize, 'a');
  expect(await probe(bus, 11)).toBe('down');
});

it('stays up while the worker of the kind is busy with an earlier job', async () => {
  const busy = await worker((each) =>
    each.work(Resize, (job) => (job === 'long' ? runUntilEnd() : undefined), { concurrency: 1 }),
  );
  const bus = await worker((each) => each.work(Caption, () => {}));
  for (const job of ['long', 'next']) await busy.enqueue(Resize, job);
  expect(await probe(bus, 15)).toBe('up');
});

it('does not count the time during which the queue was paused', async () => {
  const bus = await worker((each) => each.work(Caption, () => {}));
  await bus.enqueue(Resize, 'a');
  await probe(bus, 1);
  await bus.group(Media).pause();
  await probe(bus, 15);
  await bus.group(Media).resume();
  expect(await probe(bus, 2)).toBe('up');
});

const HOUR_MS = 3_600_000;
const HOURLY = { count: 1, perMs: HOUR_MS };

async function enqueueTwo(bus: Bus, options: EnqueueOptions): Promise<void> {
  for (const job of ['first', 'second']) await bus.enqueue(Resize, job, options);
}

describe('beside a long backlog of another kind', () => {
  const holds: Record<string, (bus: Bus) => Promise<void>> = {
    'a slowed tenant': (bus) => bus.tenant(Media, 'a').slow(HOUR_MS),
    'the rate of its tenant': (bus) => bus.tenant(Media, 'a').setLimits({ rate: HOURLY }),
    'the rate of all tenants': (bus) => bus.group(Media).setLimits({ tenantRate: HOURLY }),
    'a retrying job with its key': (bus) => bus.enqueue(Resize, 'fails', { tenant: 'a', key: 'k' }),
  };

  it.each(Object.keys(holds))('stays up while a job waits for %s', async (name) => {
    const resize = (job: string) => (job === 'fails' ? Promise.reject(new RetryLater(HOUR_MS)) : undefined);
    await worker((each) => each.work(Resize, resize, { order: 'key' }));
    const bus = await worker((each) => each.work(Media, () => sleep(harness.clock, 60_000), { concurrency: 1 }));
    await holds[name]!(bus);
    await harness.pass(1_000);
    await enqueueTwo(bus, { tenant: 'a', key: 'k' });
    for (let job = 0; job < 14; job++) await bus.enqueue(Media, 'slow');
    const status = await probe(bus, 12);
    await harness.pass(180_000);
    expect(status).toBe('up');
  });
});

it('is down if no worker takes a job with a key, although a later job is retrying', async () => {
  const bus = await worker((each) => each.work(Caption, () => Promise.reject(new RetryLater(HOUR_MS))));
  await enqueueTwo(bus, { tenant: 'a', key: 'k' });
  await bus.enqueue(Caption, 'fails', { tenant: 'a' });
  expect(await probe(bus, 12)).toBe('down');
});

it('is down if a kind waits after many jobs of a paused tenant, until its worker starts', async () => {
  const bus = await worker((each) => each.work(Caption, () => {}));
  await bus.tenant(Media, 'a').pause();
  await Promise.all(Array.from({ length: 1_200 }, () => bus.enqueue(Caption, 'held', { tenant: 'a' })));
  await bus.enqueue(Resize, 'a');
  expect(await probe(bus, 14)).toBe('down');
  await worker((each) => each.work(Resize, () => {}));
  expect(await probe(bus, 1)).toBe('up');
});
