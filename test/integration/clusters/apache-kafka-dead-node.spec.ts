import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, type Topic, json, queue, topic } from '@trunkline/bus';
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

  /** Starts the first subscriber of a topic, and resolves once it has run an event. */
  async function runEvent(events: Topic<number>): Promise<void> {
    const bus = createBus();
    const subscriber = bus.subscribe(events, () => {});
    await bus.start();
    await until('the event has run', () => subscriber.health().handled === 1, WAIT_MS);
  }

  it('does not hold up the start of a new share group, or fail that of a new subscriber', async () => {
    const probe = createBus();
    await probe.start();
    const admin = probe.native(KafkaClient).admin();
    await until('all nodes have joined', async () => (await admin.cluster.describe()).brokers.length === 3, WAIT_MS);
    // Node 1 leads the checkpoints and some partitions of `orders`, but not `stock`.
    await admin.topics.create([
      { name: 'trunkline.tl-checkpoints', assignments: [[1, 2, 3]], configs: { 'cleanup.policy': 'compact' } },
      { name: 'stock', assignments: [[2, 3, 1]] },
    ]);
    expect(await runJob('mail.first')).toBe('leases');
    const topics = Object.entries({ orders: 6, stock: 1 }).map(([name, partitions]) =>
      topic(name, json<number>(), { partitions }),
    );
    for (const each of topics) await probe.publish(each, 1);
    await cluster.node(1).kill();
    const [sharing] = await Promise.all([runJob('mail.second'), ...topics.map(runEvent)]);
    expect(sharing).toBe('leases');
  });
});
