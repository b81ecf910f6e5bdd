import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { TrunklineError } from '../../core/errors/error.js';
import { RejectedSends } from './rejected-sends.js';

const TIMED_OUT = new TrunklineError('ENGINE_UNAVAILABLE', 'too few replicas');
const FULL = new TrunklineError('ENGINE_UNAVAILABLE', 'no space', { details: { isServerFull: true } });

function create(whyUnreachable?: string) {
  const clock = new VirtualClock();
  const engine = { capabilities: { whyUnreachable: () => whyUnreachable } };
  return { clock, sends: new RejectedSends({ clock, engine } as never) };
}

it('reports a send that timed out for 30 s, apart from a full server', () => {
  const { clock, sends } = create();
  sends.record('orders', TIMED_OUT);
  expect(sends.whyFull).toBeUndefined();
  clock.advance(29_999);
  sends.record('replies', FULL, true);
  expect(sends.whyUnavailable).toBe('cannot send to orders: too few replicas');
  clock.advance(1);
  expect([sends.whyUnavailable, sends.whyFull]).toEqual([undefined, 'cannot send to replies: no space']);
});

it('reports a full server and a later timeout in the same channel for 30 s each', () => {
  const { clock, sends } = create();
  sends.record('orders', FULL);
  clock.advance(29_000);
  sends.record('orders', TIMED_OUT);
  expect(sends.whyFull).toBe('cannot send to orders: no space');
  clock.advance(1_000);
  expect([sends.whyFull, sends.whyUnavailable]).toEqual([undefined, 'cannot send to orders: too few replicas']);
});

it('reports the reachable server of a combined engine while the other is unreachable', () => {
  const engines = { topics: { capabilities: {} } };
  const capabilities = { whyUnreachable: () => 'Redis', combination: { roleOf: () => 'topics', engines } };
  const sends = new RejectedSends({ clock: new VirtualClock(), engine: { capabilities } } as never);
  sends.record('orders', TIMED_OUT);
  expect(sends.whyUnavailable).toContain('orders');
});

it('forgets a rejection when its own channel accepts a send', () => {
  const { sends } = create();
  sends.record('orders', TIMED_OUT);
  sends.record('mail', undefined);
  expect(sends.whyUnavailable).toContain('orders');
  sends.record('orders', undefined);
  expect(sends.whyUnavailable).toBeUndefined();
});

it.each([
  ['an unreachable server', 'broker 1 is unreachable', TIMED_OUT, false],
  ['a reply', undefined, TIMED_OUT, true],
  ['a denied send', undefined, new TrunklineError('ENGINE_REFUSED', 'denied'), false],
])('does not report %s', (_, whyUnreachable, error, isAuxiliary) => {
  const { sends } = create(whyUnreachable);
  sends.record('orders', error, isAuxiliary);
  expect(sends.whyUnavailable).toBeUndefined();
});
