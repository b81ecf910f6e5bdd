import { expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { BusWorld, RecordingLogger } from '@trunkline/test-support';
import { ShutdownDeadline } from '../../core/lifetime/shutdown-deadline.js';
import { watchForOutage } from './outage-watch.js';

/** When an outage is first reported, counted from the start of the shutdown. */
async function firstReportMs(fromMs: number, untilMs: number) {
  const world = new BusWorld();
  const { clock } = world;
  const startedMs = clock.monotonicMs();
  const elapsedMs = () => clock.monotonicMs() - startedMs;
  const deadline = new ShutdownDeadline({ clock, engine: new MemoryEngine({ clock }), logger: new RecordingLogger() });
  deadline.start();
  const probe = async () => (elapsedMs() >= fromMs && elapsedMs() < untilMs ? new Error('refused') : undefined);
  const reports: number[] = [];
  const watching = watchForOutage(deadline, new Promise(() => {}), probe, () => {
    reports.push(elapsedMs());
    return false;
  });
  await Promise.all([watching, world.pass(60_000)]);
  return reports[0];
}

it.each([0, 26_000, 27_000])('reports an outage from %i ms on between the deadline and 29 s', async (fromMs) => {
  const reportedMs = await firstReportMs(fromMs, Infinity);
  expect(reportedMs).toBeGreaterThanOrEqual(27_500);
  expect(reportedMs).toBeLessThan(29_000);
});

it.each([
  [0, 27_000],
  [27_200, 27_800],
  [29_000, Infinity],
])('ignores an outage from %d to %d ms', async (fromMs, untilMs) => {
  expect(await firstReportMs(fromMs, untilMs)).toBeUndefined();
});
