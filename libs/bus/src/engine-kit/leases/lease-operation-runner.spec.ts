import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { TrunklineError } from '../../core/errors/error.js';
import { LeaseOperationRunner } from './lease-operation-runner.js';

const MOVED = new TrunklineError('ENGINE_UNAVAILABLE', 'another leader', { details: { isLeaderChange: true } });

function start() {
  const clock = new VirtualClock();
  const logged: string[] = [];
  const runner = new LeaseOperationRunner('claim', {
    clock,
    changed() {},
    onError: (_, { detail }) => logged.push(detail),
  });
  const callAfter = (delayMs: number, error?: Error) => {
    clock.advance(delayMs);
    return runner.run(
      () => (error ? Promise.reject(error) : Promise.resolve()),
      () => {},
    );
  };
  return { runner, logged, callAfter };
}

it('reports a change of leader only once it has lasted 10 s without a success', async () => {
  const { runner, logged, callAfter } = start();
  await callAfter(0, MOVED);
  await callAfter(9_000);
  await callAfter(2_000, MOVED);
  await callAfter(9_999, MOVED);
  expect({ failure: runner.failure, hasFailed: runner.hasFailed, logged }).toEqual({
    failure: undefined,
    hasFailed: true,
    logged: [],
  });
  await callAfter(1, MOVED);
  expect({ failure: runner.failure, logged }).toEqual({
    failure: expect.stringContaining('another leader'),
    logged: ['another leader'],
  });
});

it('reports a failed connection immediately, also during a change of leader', async () => {
  const { runner, callAfter } = start();
  await callAfter(0, MOVED);
  await callAfter(50, new TrunklineError('ENGINE_UNAVAILABLE', 'connection refused'));
  expect(runner.failure).toContain('connection refused');
});
