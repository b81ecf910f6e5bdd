import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { TrunklineError } from '../../core/errors/error.js';
import { type LeaseOperation, LeaseOperationRunner } from './lease-operation-runner.js';

const MOVED = new TrunklineError('ENGINE_UNAVAILABLE', 'another leader', { details: { isLeaderChange: true } });

function start(operation: LeaseOperation = 'claim') {
  const clock = new VirtualClock();
  const logged: string[] = [];
  const runner = new LeaseOperationRunner(operation, {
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
  return { clock, runner, logged, callAfter };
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

it('reports a change of leader after 10 s, although the next call is still being retried', async () => {
  const { clock, runner, callAfter } = start();
  await callAfter(0, MOVED);
  void runner.run(
    () => new Promise(() => {}),
    () => {},
  );
  clock.advance(9_999);
  expect(runner.failure).toBeUndefined();
  clock.advance(1);
  expect(runner.failure).toContain('another leader');
});

it.each([
  ['settle', ['another leader']],
  ['renew', ['another leader']],
  ['claim', []],
] as const)('counts the 30 s of a failed call as failing, unless it waited for jobs: %s', async (operation, errors) => {
  const { clock, runner, logged } = start(operation);
  const call = () => (clock.advance(30_000), Promise.reject(MOVED));
  await runner.run(call, () => {});
  expect({ logged, isDown: runner.failure !== undefined }).toEqual({ logged: errors, isDown: errors.length > 0 });
});
