import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import { every } from '../../schedules/recurrence.js';

const MINUTE_MS = 60_000;
const Ticks = queue('reports.minutely.schedule', json<{ atMs: number }>(), { partitions: 1, sharing: 'partitions' });

it('does not repeat a run when the copies of its tick reach two processes', async () => {
  const harness = new BusWorld({ jobStore: false });
  const runs: number[] = [];
  const start = async () => {
    const bus = harness.bus('reports');
    bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => void runs.push(atMs));
    await bus.start();
    return bus;
  };
  const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
  const first = await start();
  await harness.pass(firstMs + 100 - harness.clock.nowMs());
  await first.close();

  // A copy that its forwarder delivers only after the handover.
  await (await start()).enqueue(Ticks, { atMs: firstMs });
  await harness.pass(MINUTE_MS);
  expect(runs).toEqual([firstMs, firstMs + MINUTE_MS]);
  await harness.close();
});
