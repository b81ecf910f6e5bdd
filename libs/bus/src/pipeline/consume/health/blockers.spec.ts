import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { Blockers } from './blockers.js';

const PARTITION = { channel: 'orders', partition: 0 };
const RUNNING = { state: 'running', inFlight: 0, assigned: ['orders/0'] } as const;

it('shows many blockers with one cause as the oldest, so that they hide no other cause', () => {
  const blockers = new Blockers(new VirtualClock());
  for (let offset = 0; offset < 1_000; offset++)
    blockers.set(`orders/0/${offset}`, `orders/0/${offset} is denied`, PARTITION);
  blockers.setUnknownVersion('version 2 is unknown', PARTITION);
  expect(blockers.reason(RUNNING)).toBe('orders/0/0 is denied; version 2 is unknown');
});

it('keeps a blocker through an outage, and drops it with its partition', () => {
  const blockers = new Blockers(new VirtualClock());
  blockers.set('orders/0/0', 'denied', PARTITION);
  blockers.reason({ ...RUNNING, state: 'failed', assigned: [] });
  expect(blockers.reason(RUNNING)).toBe('denied');
  blockers.reason({ ...RUNNING, assigned: [] });
  expect(blockers.reason(RUNNING)).toBeUndefined();
});
