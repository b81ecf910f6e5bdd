import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { killLeader } from './fixture/faults.js';
import { type JobFixture, describeEngine } from './fixture/job-fixture.js';
import { ORDERS, Orders } from './fixture/orders.js';
import { valuesByKey } from './fixture/topics.js';

const CHANGELOG = 'totals-changelog';
const CHECKPOINTS = '__samza_checkpoint_ver_1_for_running-totals_1';

describeEngine('Samza', 'samza', (test) => {
  test('restores lost state from its changelog and counts no order twice', async (fixture) => {
    const { topics } = fixture;
    await topics.create([ORDERS, 'totals']);
    const orders = await Orders.open(fixture.client);
    // Samza may repeat output. With correct state, a repeated record equals the original.
    const processed = () =>
      fixture.until('every order has a result', async () => {
        const records = await topics.read('totals');
        const ids = new Set(records.map(({ value }) => Number.parseInt(value, 10)));
        return orders.committed.every(({ id }) => ids.has(id)) && records;
      });
    await orders.write();
    const first = startJob(fixture);
    const checkpointed = await processed();
    await awaitCheckpoints(fixture);

    if (fixture.isCluster) {
      await killLeader(fixture, { process: first, output: 'totals', feed: () => orders.write() }, CHANGELOG);
    }
    await orders.write();
    await processed();
    await first.kill();
    rmSync(join(fixture.directory, 'state'), { recursive: true });
    await orders.write();
    startJob(fixture);

    const records = await processed();
    const distinct = new Map(records.map((record) => [record.value, record]));
    expect(valuesByKey([...distinct.values()])).toEqual(valuesByKey(orders.runningTotals()));
    // The totals came from the changelog, because the input before the checkpoint was not processed again.
    const early = new Set(checkpointed.map(({ value }) => value));
    expect(records.filter(({ value }) => early.has(value))).toHaveLength(checkpointed.length);
  });
});

function startJob(fixture: JobFixture) {
  const replicas = fixture.brokers.ids.length;
  const settings = {
    'job.logged.store.base.dir': join(fixture.directory, 'state'),
    'job.non-logged.store.base.dir': join(fixture.directory, 'state'),
    'job.jmx.enabled': false,
    'task.commit.ms': 1_000,
    'task.checkpoint.replication.factor': replicas,
    'stores.totals.changelog.replication.factor': replicas,
  };
  return fixture.start({
    mainClass: 'RunningTotals',
    args: [fixture.brokers.bootstrap, ...Object.entries(settings).map(([key, value]) => `${key}=${value}`)],
  });
}

/** Waits for two more checkpoints of every task. The first may have begun before the call. */
async function awaitCheckpoints(fixture: JobFixture): Promise<void> {
  const before = (await fixture.topics.read(CHECKPOINTS)).length;
  const tasks = (await fixture.topics.leaders(ORDERS)).length;
  await fixture.until('every task has written a checkpoint', async () => {
    const byTask = Object.values(valuesByKey((await fixture.topics.read(CHECKPOINTS)).slice(before)));
    return byTask.length >= tasks && byTask.every((checkpoints) => checkpoints.length >= 2);
  });
}
