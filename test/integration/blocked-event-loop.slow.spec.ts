import { setTimeout as yieldFor } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import { EmbeddedFixture } from './embedded-fixture.js';

let fixture: EmbeddedFixture;
beforeEach(async () => {
  fixture = await EmbeddedFixture.start();
});
afterEach(() => fixture.close());

const TITLE = 'a job that blocks the event loop of its only worker beyond leaseMs runs once, with %s';

it.each(['partitions', 'leases'] as const)(TITLE, async (sharing) => {
  const Render = queue('render', json<string>(), { partitions: 1, sharing });
  const bus = fixture.bus('shop', { graceMs: 1_000, defaultLeaseMs: 1_000 });
  const runs: string[] = [];
  const handler = bus.work(Render, async (job) => {
    if (runs.push(job) > 1) return;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_800);
    await yieldFor(50); // Overdue timers run before the job is finished.
  });
  await bus.start();
  for (const job of ['blocking', 'next']) await bus.enqueue(Render, job, { key: 'report' });
  await until('the next job runs', () => runs.includes('next'));
  expect({ runs, deadLettered: handler.health().deadLettered }).toEqual({
    runs: ['blocking', 'next'],
    deadLettered: 0,
  });
});
