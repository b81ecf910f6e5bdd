import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { ReplicaFlow, UNLIMITED_BYTES } from './replica-flow.js';
import { throttledHere } from './replica-flows.js';

const SLOW = { topic: 'slow', index: 1 };
const OTHER = { topic: 'slow', index: 2 };

function flow() {
  const clock = new ManualClock();
  return { clock, flow: new ReplicaFlow(clock, { windowMs: 1000, count: 11 }) };
}

describe('replication traffic', () => {
  it('is counted, and delayed only for throttled partitions', () => {
    const { clock, flow: here } = flow();
    here.throttle(1000, new Map([['slow', new Set([1])]]));
    here.moved(OTHER, 5000);
    expect([here.restMs(SLOW), here.leftBytes(SLOW)]).toEqual([0, 1000]);
    here.moved(SLOW, 3000);
    expect(here.bytes).toBe(8000);
    expect([here.restMs(SLOW), here.leftBytes(SLOW)]).toEqual([3000, 0]);
    expect([here.restMs(OTHER), here.leftBytes(OTHER)]).toEqual([0, UNLIMITED_BYTES]);
    clock.advance(2990);
    expect(here.restMs(SLOW)).toBe(50); // Enough for more than a few bytes.
    clock.advance(10);
    expect(here.restMs(SLOW)).toBe(0);
  });

  it('is unlimited again once the throttle is removed', () => {
    const { flow: here } = flow();
    here.throttle(1000, new Map([['slow', 'all']]));
    here.moved(SLOW, 3000);
    here.throttle(UNLIMITED_BYTES, new Map([['slow', 'all']]));
    expect(here.restMs(SLOW)).toBe(0);
  });
});

it('reads which partitions are throttled on a broker', () => {
  const read = (text: string) => throttledHere(text, 2);
  expect(read('*')).toBe('all');
  expect(read('0:1,1:2, 4:2,3:22')).toEqual(new Set([1, 4]));
  expect([read(''), read('0:1')]).toEqual([undefined, undefined]);
});
