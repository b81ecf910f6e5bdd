import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { expectAborted, killJobInTransaction, killTransactionCoordinator } from './fixture/faults.js';
import { type JobFixture, describeEngine } from './fixture/job-fixture.js';
import { CUSTOMERS, ORDERS, type Order, Orders, formatOrder } from './fixture/orders.js';
import { valuesByKey } from './fixture/topics.js';

const CHANGELOG = 'regions-counts-changelog';
/** The first customer is deleted from the table, so the join drops their orders. */
const REGIONS = new Map(
  CUSTOMERS.map((customer, index) => [customer, `region-${Math.floor(index / 4)}`] as const).slice(1),
);
/** The other customers order only at the start and the end, so their counts must survive in compacted segments. */
const FREQUENT_CUSTOMERS = CUSTOMERS.slice(0, 20);

describeEngine('Kafka Streams', 'kafka-streams', (test) => {
  test('joins and counts exactly once, and restores lost state from a compacted changelog', async (fixture) => {
    await fixture.topics.create([ORDERS, 'joined', 'counts']);
    await writeCustomers(fixture);
    const first = startJob(fixture);
    const orders = await Orders.open(fixture.client);
    const processed = () => fixture.committedOutput('counts', expectedOutput(orders.committed).counts.length);
    await orders.write();
    await processed();

    const job = { process: first, output: 'counts', feed: () => orders.write(FREQUENT_CUSTOMERS) };
    if (fixture.isCluster) await killTransactionCoordinator(fixture, job);
    await fixture.until('the changelog is compacted', async () => {
      await job.feed(); // Only a write rolls the active segment, which is never compacted.
      await processed();
      const updates = valuesByKey(await fixture.topics.read(CHANGELOG));
      const idleRegions = CUSTOMERS.slice(FREQUENT_CUSTOMERS.length).map((customer) => REGIONS.get(customer)!);
      return idleRegions.every((region) => updates[region]?.length === 1);
    });

    const interrupted = await killJobInTransaction(fixture, job);
    rmSync(join(fixture.directory, 'state'), { recursive: true });
    startJob(fixture);
    await orders.write();

    const { joined, counts } = expectedOutput(orders.committed);
    expect(valuesByKey(await fixture.committedOutput('counts', counts.length))).toEqual(valuesByKey(counts));
    expect(valuesByKey(await fixture.committedOutput('joined', joined.length))).toEqual(valuesByKey(joined));
    await expectAborted(fixture, interrupted);
  });
});

function startJob(fixture: JobFixture) {
  const settings = {
    'bootstrap.servers': fixture.brokers.bootstrap,
    'state.dir': join(fixture.directory, 'state'),
    'replication.factor': fixture.brokers.ids.length,
    'commit.interval.ms': 300,
    // A static member replaces its predecessor without waiting for a session timeout.
    'group.instance.id': 'instance-1',
    // The transactional id is lost with the state directory, so the interrupted transaction ends only by timing out.
    'transaction.timeout.ms': 5_000,
    'topic.segment.ms': 100,
    'topic.min.cleanable.dirty.ratio': 0.01,
  };
  const args = Object.entries(settings).map(([key, value]) => `${key}=${value}`);
  return fixture.start({ mainClass: 'OrdersByRegion', args });
}

/** Writes an outdated region for each customer, and then the current one or a tombstone. */
async function writeCustomers({ client, topics }: JobFixture): Promise<void> {
  await topics.create(['customers'], { 'cleanup.policy': 'compact' });
  // Kafka Streams processes records in timestamp order, so the table is complete before the first order.
  const record = { topic: 'customers', timestampMs: Date.now() - 60_000 };
  const producer = client.producer();
  await Promise.all([
    ...CUSTOMERS.map((key) => producer.send({ ...record, key, value: 'outdated' })),
    ...CUSTOMERS.map((key) => producer.send({ ...record, key, value: REGIONS.get(key) ?? null })),
  ]);
}

function expectedOutput(orders: readonly Order[]) {
  const joined = [];
  const counts = [];
  const countByRegion = new Map<string, number>();
  for (const order of orders) {
    const region = REGIONS.get(order.customer);
    if (region === undefined) continue;
    countByRegion.set(region, (countByRegion.get(region) ?? 0) + 1);
    joined.push({ key: order.customer, value: `${formatOrder(order)},${region}` });
    counts.push({ key: region, value: String(countByRegion.get(region)) });
  }
  return { joined, counts };
}
