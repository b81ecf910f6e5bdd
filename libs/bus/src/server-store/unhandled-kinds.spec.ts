import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import { text } from '../core/codec.js';
import { queue } from '../core/contract.js';

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

it('names an unhandled kind in the health of a worker that always has a job running', async () => {
  const Media = queue('media', text());
  const bus = harness.bus('shop');
  const worker = bus.work(Media, () => new Promise<void>((resolve) => harness.clock.after(60_000, resolve)));
  await bus.start();
  await bus.enqueue(Media, 'long');
  await bus.enqueue(Media.jobKind('resize', text()), 'a');
  await harness.pass(31_000);
  worker.health();
  await harness.pass(100);
  const { notice } = worker.health();
  await harness.pass(60_000);
  expect(notice).toContain('"resize"');
});
