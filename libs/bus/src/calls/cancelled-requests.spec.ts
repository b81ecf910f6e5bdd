import { expect, it } from '@jest/globals';
import { silentLogger } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { CANCELLATIONS_MAX, CancelledRequests } from './cancelled-requests.js';

/** The first cancellation is forgotten. */
function overflowed(firstAgeMs: number) {
  const clock = new ManualClock();
  const nowMs = clock.nowMs();
  const cancelled = new CancelledRequests({ clock, logger: silentLogger });
  cancelled.add('first', { channel: 'ask.control', timestampMs: nowMs - firstAgeMs });
  for (let id = 0; id < CANCELLATIONS_MAX; id++) cancelled.add(`${id}`, { channel: 'ask.control', timestampMs: nowMs });
  return (id: string, ageMs: number, channel = 'ask') =>
    cancelled.includes(id, { channel, timestampMs: nowMs - ageMs });
}

it('still blocks a request whose cancellation is forgotten, but no later request and no other call', () => {
  const includes = overflowed(1_000);
  expect({
    forgotten: includes('first', 1_000),
    remembered: [includes('0', 0), includes('0', 0)],
    later: includes('live', 999),
    otherCall: includes('live', 5_000, 'other'),
  }).toEqual({ forgotten: true, remembered: [true, true], later: false, otherCall: false });
});

it('does not block new requests because of a cancellation that is dated in the future', () => {
  expect(overflowed(-3_600_000)('live', 0)).toBe(false);
});
