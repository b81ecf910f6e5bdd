import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { LEASE_MS, createRemoteBus, unavailable } from '../../../../test/remote-bus.js';
import { json } from '../../../core/contracts/codec.js';
import { queue } from '../../../core/contracts/contract.js';
import type { JobWorker } from '../../../core/port/job-store.js';

const Imports = queue('imports', json<number>(), { tracked: true, result: json<number>(), retry: { attempts: 1 } });

let world: BusWorld;
beforeEach(() => void (world = new BusWorld({ jobStore: true })));
afterEach(() => world.close());

const wait = (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve));

describe('a run whose lease cannot be renewed', () => {
  it('succeeds if it never read its signal', async () => {
    const bus = createRemoteBus(world, { worker: () => ({ renew: unavailable }) });
    let runs = 0;
    bus.work(Imports, (ms) => wait(ms).then(() => ++runs));
    await bus.start();
    await bus.enqueue(Imports, 3 * LEASE_MS, { id: 'a' });
    await world.pass(10 * LEASE_MS);
    expect({ runs, result: await bus.job(Imports, 'a').result() }).toEqual({ runs: 1, result: 1 });
  });

  it('is neither a crash nor a failure if it stops at its signal', async () => {
    const bus = createRemoteBus(world, { worker: () => ({ renew: unavailable }) });
    bus.work(Imports, async (_, { attempt, signal }) => {
      if (attempt < 8) await new Promise((resolve) => signal.addEventListener('abort', resolve));
      return attempt;
    });
    await bus.start();
    await bus.enqueue(Imports, 0, { id: 'a' });
    await world.pass(10 * LEASE_MS);
    expect(await bus.job(Imports, 'a').status()).toMatchObject({ state: 'completed', attempt: 8 });
  });
});

it.each([
  ['still runs', 0],
  ['has been settled under its earlier lease', 100],
])('a job that is leased to its own worker again while it %s runs once', async (_, claimMs) => {
  let store!: JobWorker;
  let tokens: number[] = [];
  const bus = createRemoteBus(world, {
    worker: (inner) => ({
      renew: unavailable,
      claim: (...args) => (store = inner).claim(...args).then((claimed) => wait(claimMs).then(() => claimed)),
    }),
  });
  bus.work(Imports, async (ms, { fencingToken }) => {
    tokens = [...tokens, fencingToken!];
    await wait(ms);
    return ms;
  });
  await bus.start();
  await bus.enqueue(Imports, 2 * LEASE_MS, { id: 'a' });
  await world.pass(claimMs + 2 * LEASE_MS - 50);
  await store.settle([{ kind: 'expire', partition: 0, token: tokens[0]! }]);
  await world.pass(10 * LEASE_MS);
  const { state } = (await bus.job(Imports, 'a').status())!;
  expect({ runs: tokens.length, state }).toEqual({ runs: 1, state: 'completed' });
  await Promise.all([bus.close(), world.pass(1_000)]);
});

it('a job does not start if it was cancelled while the response to its claim was unread', async () => {
  const bus = createRemoteBus(world, {
    worker: (inner) => ({
      claim: (...args) => inner.claim(...args).then((claimed) => wait(1_000).then(() => claimed)),
    }),
    joinOptions: { onRevoked: () => {} }, // The notification is unread too.
  });
  const started: unknown[] = [];
  bus.work(Imports, (ms, { jobId }) => (started.push(jobId), ms));
  await bus.start();
  await Promise.all([bus.enqueue(Imports, 0, { id: 'cancelled' }), bus.enqueue(Imports, 0, { id: 'kept' })]);
  await world.pass(500);
  expect(await bus.job(Imports, 'cancelled').cancel()).toBe(true);
  await world.pass(2 * LEASE_MS);
  expect(started).toEqual(['kept']);
  await Promise.all([bus.close(), world.pass(2_000)]);
});
