import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import { startBus } from '../../test/console-client.js';
import type { ConsoleContext } from '../core/context.js';
import { Inventory } from '../inventory/inventory.js';
import { ServiceDirectory } from '../services/directory.js';
import { Checks } from './checks.js';

/** The checks of a cluster whose state takes 2 s to read, either because brokers are down or because it is large. */
async function slowCluster(isDown: boolean) {
  const [clock, engine, closed] = [new ManualClock(), memory(), new AbortController()];
  const bus = await startBus(engine, { announcements: false });
  const context = { bus, engine, clock, signal: closed.signal } as unknown as ConsoleContext;
  const inventory = new Inventory(context);
  const empty = await inventory.inspector.state();
  const cluster = { isDown, reads: 0, brokers: empty.brokers };
  inventory.inspector.state = async () => {
    const groupsError = cluster.isDown ? 'no response from broker 2, 3' : undefined;
    const { brokers } = cluster;
    cluster.reads++;
    await sleep(clock, 2_000);
    return { ...empty, brokers, groupsError };
  };
  const isQuorumLost = async () => cluster.isDown && (await sleep(clock, 5_000).then(() => true));
  const checks = new Checks(
    clock,
    new ServiceDirectory(context),
    Object.assign(inventory, { probes: { isQuorumLost } }),
  );
  const run = async (ms: number) => {
    for (let left = ms; left > 0; left -= 250) {
      checks.refreshWithoutRates();
      await setImmediate();
      clock.advance(250);
      await setImmediate();
    }
    return checks.sample();
  };
  return { cluster, run, [Symbol.asyncDispose]: () => (closed.abort(), bus.close()) };
}

it('clears a lost quorum and the failed checks as soon as the brokers are back', async () => {
  await using checks = await slowCluster(true);
  expect(await checks.run(5_000)).toMatchObject({ isQuorumLost: true, queues: undefined });
  checks.cluster.isDown = false;
  const { isQuorumLost, cluster, queues } = await checks.run(4_000);
  expect({ isQuorumLost, groupsError: cluster?.groupsError, queues: queues?.queues }).toEqual({
    isQuorumLost: false,
    groupsError: undefined,
    queues: [],
  });
});

it('shows the last broker as up soon after it has registered again', async () => {
  await using checks = await slowCluster(false);
  const broker = { nodeId: 3, leaders: 0, replicas: 1 };
  checks.cluster.brokers = [broker];
  await checks.run(2_500);
  checks.cluster.brokers = [{ ...broker, address: 'b3:9092' }];
  expect((await checks.run(4_000)).cluster?.brokers).toEqual(checks.cluster.brokers);
});

it('spends at most a fifth of the time reading a healthy cluster that is slow', async () => {
  await using checks = await slowCluster(false);
  await checks.run(30_000);
  expect(checks.cluster.reads).toBe(3);
});
