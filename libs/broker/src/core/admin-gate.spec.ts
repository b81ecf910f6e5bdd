import { setImmediate as settle } from 'node:timers/promises';
import { expect, it, jest } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { AdminGate } from './admin-gate.js';

it.each([
  { event: 'a release', act: async (gate: AdminGate) => gate.resumeSoon(), remainingMs: 50 },
  { event: 'a second pause', act: (gate: AdminGate) => gate.pause(), remainingMs: 600 },
])('starts a delayed request $remainingMs ms after $event', async ({ act, remainingMs }) => {
  const clock = new ManualClock();
  const gate = new AdminGate(clock);
  const request = jest.fn(async () => 'done');
  await gate.pause();
  const result = gate.run(request);
  clock.advance(400);
  await act(gate);
  clock.advance(remainingMs - 1);
  await settle();
  expect(request).not.toHaveBeenCalled();
  clock.advance(1);
  expect(await result).toBe('done');
});

it('waits for a running request, but not indefinitely', async () => {
  const clock = new ManualClock();
  const gate = new AdminGate(clock);
  void gate.run(() => new Promise(() => {}));
  const pausing = gate.pause().then(() => 'paused');
  expect(await Promise.race([pausing, settle('waiting')])).toBe('waiting');
  clock.advance(600);
  expect(await pausing).toBe('paused');
});
