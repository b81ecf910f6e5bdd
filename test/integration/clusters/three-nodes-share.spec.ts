import { afterAll, expect, it } from '@jest/globals';
import { type AcknowledgeResult, KafkaClient } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { nodePorts } from '../../conformance/client/brokers.js';
import { BackgroundProducer, MIN_ISR_2, THREE_PARTITIONS } from '../../conformance/client/three-nodes-fixture.js';

const SETTINGS = {
  'offsets.topic.num.partitions': '3',
  'offsets.topic.replication.factor': '3',
  'broker.heartbeat.interval.ms': '200',
};
const TOPICS = ['jobs', '__share_group_state', '__consumer_offsets'];
const WAIT_MS = 60_000;

let cluster: TestCluster;
const clients: KafkaClient[] = [];
afterAll(async () => {
  await Promise.all(clients.map((client) => client.close({ timeoutMs: 3_000 })));
  await cluster?.stop();
});

it('a share group on Trunkline loses no record and repeats no accepted one while each node is killed', async () => {
  cluster = await startTestCluster({ nodes: 3, voters: 3, config: SETTINGS });
  const newClient = () => {
    clients.push(
      new KafkaClient({ bootstrap: cluster.bootstrap }, nodePorts({ network: cluster.network.of('client') })),
    );
    return clients.at(-1)!;
  };
  const admin = newClient().admin();
  (await admin.topics.create([{ name: 'jobs', assignments: THREE_PARTITIONS, configs: MIN_ISR_2 }])).check();
  const set = { 'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': '10' };
  (await admin.configs.alter([{ type: 'group', name: 'workers', set }])).check();

  const handled = new Set<string>();
  const accepted = new Set<string>();
  const repeated: string[] = [];
  const onAcknowledged = (results: readonly AcknowledgeResult[]) => {
    for (const { partition, ranges } of results.filter(({ error }) => error === undefined)) {
      for (const { firstOffset, lastOffset } of ranges.filter(({ type }) => type === 'accept')) {
        for (let offset = firstOffset; offset <= lastOffset; offset++) {
          if (accepted.has(`${partition}@${offset}`)) repeated.push(`${partition}@${offset}`);
          accepted.add(`${partition}@${offset}`);
        }
      }
    }
  };
  let isRunning = true;
  const workers = Array.from({ length: 4 }, async () => {
    const consumer = newClient().shareConsumer({ groupId: 'workers', acknowledgementMode: 'explicit', onAcknowledged });
    consumer.subscribe(['jobs']);
    while (isRunning) {
      for (const record of await consumer.poll(200)) {
        // Releasing some records keeps the start offset behind, so that the stored state has batches.
        const releases = record.deliveryCount === 1 && record.offset % 7 === 0;
        if (!releases) handled.add(`${record.partition}:${fromUtf8(record.value!)}`);
        consumer.acknowledge(record, releases ? 'release' : 'accept');
      }
    }
    await consumer.close();
  });
  const writer = new BackgroundProducer(newClient().producer(), 'jobs', 3);
  const progress = (target = accepted.size + 300) =>
    until('more records are accepted', () => accepted.size >= target, WAIT_MS);
  const isInSync = () =>
    cluster.running.every(({ broker }) =>
      TOPICS.every((name) =>
        broker.components.metadata.image.topics.byName(name)?.partitions.every(({ isr }) => isr.length === 3),
      ),
    );
  try {
    for (const node of [1, 2, 3]) {
      await progress();
      await until('all replicas are in sync', isInSync, WAIT_MS);
      await cluster.crash(node);
      await progress();
      await cluster.restart(node);
    }
    const values = await writer.stop();
    expect(writer.failures).toEqual([]);
    await until('every record is handled', () => handled.size === 3 * values.length, WAIT_MS);
    await until(
      'the lag is 0',
      async () => {
        const offsets = (await admin.shareGroups.describeOffsets([{ groupId: 'workers' }])).value('workers');
        return [0, 1, 2].every((partition) => offsets.value({ topic: 'jobs', partition })?.lag === 0);
      },
      WAIT_MS,
    );
    expect(repeated).toEqual([]);
    await until(
      'every node is healthy',
      () => cluster.running.every(({ broker }) => broker.problems().length === 0),
      WAIT_MS,
    );
  } finally {
    isRunning = false;
    await writer.stop();
    await Promise.all(workers);
  }
}, 240_000);
