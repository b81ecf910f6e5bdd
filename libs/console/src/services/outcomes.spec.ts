import { expect, it } from '@jest/globals';
import type { AnnouncedOutcomes } from '@trunkline/bus/engine';
import { parseAnnouncement } from '@trunkline/bus/internal';
import { utf8 } from '@trunkline/kernel';
import { announcement } from '../../test/announcements.js';
import { OutcomeSum } from './outcomes.js';

const LONGER_BOUNDS_MS = [30_000, 60_000, 3_600_000];

/** The outcomes as the console reads them. An earlier release announces no `longerCounts`. */
function received(counts: number[], longerCounts?: number[]): AnnouncedOutcomes {
  const succeeded = counts.reduce((sum, count) => sum + count);
  const longer = longerCounts && { longer: { boundsMs: LONGER_BOUNDS_MS, counts: longerCounts } };
  const outcomes = { succeeded, failed: {}, boundsMs: [1_000, 10_000], counts, sumMs: 0, ...longer };
  const sent = announcement('shop', { sends: [{ kind: 'publish', contract: 'orders', outcomes }] });
  return parseAnnouncement(utf8(JSON.stringify(sent))).sends[0]!.outcomes;
}

it('merges the histograms of earlier and current releases, in either order', () => {
  const earlier = OutcomeSum.between(undefined, received([1, 2, 3]));
  const current = OutcomeSum.between(undefined, received([10, 0, 4], [0, 4, 0, 0]));
  for (const sum of [new OutcomeSum().add(earlier).add(current), new OutcomeSum().add(current).add(earlier)]) {
    expect({ boundsMs: sum.boundsMs, counts: sum.counts, longestMs: sum.quantileMs(1) }).toEqual({
      boundsMs: [1_000, 10_000, ...LONGER_BOUNDS_MS],
      counts: [11, 2, 3, 4, 0, 0],
      longestMs: 60_000,
    });
  }
});

it('keeps the durations above the last bound in the last bucket', () => {
  const outcomes = OutcomeSum.between(undefined, received([0, 0, 1], [0, 0, 0, 1]));
  expect(new OutcomeSum().add(outcomes).add(outcomes).counts).toEqual([0, 0, 0, 0, 0, 2]);
});

it('does not take the first long duration of a process for a restart', () => {
  const { succeeded, counts } = OutcomeSum.between(received([500, 0, 0]), received([500, 0, 1], [1, 0, 0, 0]));
  expect({ succeeded, counts }).toEqual({ succeeded: 1, counts: [0, 0, 1, 0, 0, 0] });
});
