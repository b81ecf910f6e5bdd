import { expect, it, jest } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../contracts/codec.js';
import { call } from '../contracts/contract.js';
import { Reject, RemoteError, RetryLater, TrunklineError } from './error.js';

async function secondCopy() {
  jest.resetModules();
  const copy = { ...(await import('./error.js')), ...(await import('./call-error.js')) };
  expect(copy.RemoteError).not.toBe(RemoteError);
  return copy;
}

it('an error that another copy of Trunkline declares keeps its details, and is recognized', async () => {
  const NoFunds = (await secondCopy()).callError<{ missing: number }>('NO_FUNDS');
  const Charge = call('charge', { request: json<number>(), reply: json() });
  const world = new BusWorld();
  const bus = world.bus();
  bus.respond(Charge, (missing) => Promise.reject(NoFunds({ missing })));
  await bus.start();
  const error = await bus.request(Charge, 3).catch((reason: unknown) => reason);
  await world.close();
  expect(NoFunds.is(error) && error.details).toEqual({ missing: 3 });
});

it('instanceof follows the hierarchy across copies', async () => {
  const copy = await secondCopy();
  class Invalid extends Reject {}
  expect(new copy.SlowTenant(1)).toBeInstanceOf(RetryLater);
  expect(new copy.TrunklineError('CLOSED', '')).toBeInstanceOf(TrunklineError);
  expect(new copy.TrunklineError('CLOSED', '')).not.toBeInstanceOf(RemoteError);
  expect(new Invalid('')).toBeInstanceOf(Invalid);
  expect(new Reject('')).not.toBeInstanceOf(Invalid);
  expect(Object.create(null)).not.toBeInstanceOf(Reject);
});

it('every error class that the package exports is recognized across copies', async () => {
  const load = async () => {
    jest.resetModules();
    return (await import('../../index.js')) as Record<string, { prototype?: object }>;
  };
  const [first, second] = [await load(), await load()];
  const names = Object.keys(first).filter((name) => first[name]?.prototype instanceof Error);
  const unshared = names.filter((name) => !(Object.create(second[name]!.prototype!) instanceof (first[name] as never)));
  expect(names).toContain('BatchFailed');
  expect(unshared).toEqual([]);
});
