import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, queue, topic } from '@trunkline/bus';
import { KafkaClient } from '@trunkline/kafka-client';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  type ApacheKafkaCluster,
  apacheKafkaVersion,
  describeUnless,
  startApacheKafkaCluster,
  until,
  whyLeftOut,
} from '@trunkline/test-support';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 210;
/** Less than the 60 s for which a request to the dead node would be retried. */
const WAIT_MS = 45_000;

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'a node of Apache Kafka that has just died', () => {
  let cluster: ApacheKafkaCluster;
  const buses: Bus[] = [];
  beforeAll(async () => {
    // With twice Kafka's default session, the metadata lists the dead node for longer than an ordinary lookup waits.
    cluster = await startApacheKafkaCluster({ port: PORT, properties: { 'broker.session.timeout.ms': '18000' } });
  });
  afterAll(async () => {
    await Promise.all(buses.map((bus) => bus.close()));
    await cluster.close();
  });

  function createBus(): Bus {
    const engine = kafka({ brokers: cluster.bootstrap.split(',') });
    buses.push(new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom }));
    return buses.at(-1)!;
  }

  /** Starts a worker of a new queue, and resolves with how it shares the queue once it has run a job. */
  async function runJob(name: string): Promise<string | undefined> {
    const [bus, jobs] = [createBus(), queue(name, json<number>())];
    let hasRun = false;
    const worker = bus.work(jobs, () => void (hasRun = true), { order: 'none' });
    await Promise.all([bus.start().then(() => bus.enqueue(jobs, 1)), until('the job has run', () => hasRun, WAIT_MS)]);
    return worker.health().sharing;
  }

  it('does not hold up the start of a new share group, or fail that of a new subscriber', async () => {
    const probe = createBus();
    await probe.start();
    const admin = probe.native(KafkaClient).admin();
    await until('all nodes have joined', async () => (await admin.cluster.describe()).brokers.length === 3, WAIT_MS);
    expect(await runJob('mail.first')).toBe('leases');
    const orders = topic('orders', json<number>(), { partitions: 6 });
    await probe.publish(orders, 1);
    await cluster.node(1).kill();
    const billing = createBus();
    const subscriber = billing.subscribe(orders, () => {});
    const [sharing] = await Promise.all([runJob('mail.second'), billing.start()]);
    expect(sharing).toBe('leases');
    await until('the event has run', () => subscriber.health().handled === 1, WAIT_MS);
  });
});
