import { expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { Reject } from '../../core/errors/error.js';
import { every } from './recurrence.js';

const MINUTE_MS = 60_000;

it.each([true, false])(
  'a redriven run of a schedule runs again, and the schedule continues (jobStore: %s)',
  async (jobStore) => {
    const harness = new BusWorld({ jobStore });
    const bus = harness.bus('reports');
    const firstMs = every(MINUTE_MS).next(harness.clock.nowMs())!;
    const minutes: number[] = [];
    bus.schedule('minutely', every(MINUTE_MS), ({ atMs }) => {
      if (minutes.push((atMs - firstMs) / MINUTE_MS) === 1) throw new Reject('no data yet');
    });
    await bus.start();
    await harness.pass(2 * MINUTE_MS);
    expect(await bus.deadLetters('reports.minutely.schedule.workers').redrive()).toMatchObject({ redriven: 1 });
    await harness.pass(MINUTE_MS);
    expect(minutes).toEqual([0, 1, 0, 2]);
    await harness.close();
  },
);
