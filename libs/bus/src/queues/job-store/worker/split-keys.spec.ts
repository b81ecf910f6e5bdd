import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import type { LeasedJob } from './leased-job.js';
import { SplitKeys } from './split-keys.js';

/** A key whose hash is partition 1. `firstMs` is by partition, and one without a time does not respond. */
function setUp(firstMs: (number | undefined)[], partitionCount = 2) {
  const clock = new VirtualClock();
  const requests: number[] = [];
  const keys = new SplitKeys(clock, {
    partitionCount: () => partitionCount,
    partitionOf: () => 1,
    times: (partition) => {
      const ms = firstMs[partition];
      requests.push(partition);
      return new Promise((resolve) => (ms === undefined ? undefined : resolve([{ anyMs: ms, normalMs: ms }])));
    },
  });
  /** How many jobs may start, of a run of two. */
  const startable = async (partition: number) => {
    const job = { partition, key: Uint8Array.of(7), delivery: { headers: new Map() } };
    const jobs = [{ ...job }, { ...job }] as unknown as LeasedJob[];
    await Promise.all([keys.check(jobs), clock.pass(2_500)]);
    return jobs.filter(({ isWithheld }) => !isWithheld).length;
  };
  return { startable, requests };
}

it('makes no request on a queue with one partition', async () => {
  const { startable, requests } = setUp([5], 1);
  expect({ jobs: await startable(0), requests }).toEqual({ jobs: 2, requests: [] });
});

it('starts one job of a key whose partitions tie', async () => {
  const { startable } = setUp([5, 5]);
  expect({ first: await startable(0), other: await startable(1) }).toEqual({ first: 0, other: 1 });
});

it('goes on without a partition that does not respond, and waits for it only once', async () => {
  const { startable, requests } = setUp([undefined, 5]);
  expect({ jobs: [await startable(1), await startable(1)], requests }).toEqual({ jobs: [2, 2], requests: [0] });
});

it('starts nothing unchecked after it has seen a split key', async () => {
  const firstMs: (number | undefined)[] = [9, 5];
  const { startable } = setUp(firstMs);
  expect(await startable(1)).toBe(1);
  firstMs[0] = undefined;
  expect(await startable(1)).toBe(0);
});
