import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { AlterReplicaLogDirs, DescribeLogDirs, errorName } from '@trunkline/kafka-protocol';
import {
  APACHE_KAFKA_REFERENCE_VERSION,
  type ApacheKafka,
  type RawClient,
  type TestProcess,
  apacheKafkaJars,
  describeUnless,
  freePort,
  startApacheKafka,
  startBrokerProcess,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { freePortPair } from '../../conformance/client/brokers.js';
import { batch, fill } from './batches.js';
import { Conversation } from './conversation.js';
import { createTopic } from './topics.js';

const areJarsMissing = apacheKafkaJars() === undefined;
const skipReason = areJarsMissing
  ? 'the Apache Kafka jars are missing: run npm run kafka:jars'
  : whyLeftOut('Apache Kafka', APACHE_KAFKA_REFERENCE_VERSION);

/** A broker's port and the parent of its two data directories. */
interface BrokerLocation {
  readonly port: number;
  readonly root: string;
}

/** Returns the directories that hold partition 0, as `a`, or as `a+` for a future replica that is being copied. */
async function whereIs(client: RawClient, topic: string): Promise<string> {
  const { results } = await client.send(DescribeLogDirs, 4, { topics: [{ topic, partitions: [0] }] });
  const found = results.flatMap(({ logDir, topics }) =>
    topics.flatMap(({ partitions }) =>
      partitions.map(({ isFutureKey }) => `${basename(logDir)}${isFutureKey ? '+' : ''}`),
    ),
  );
  return found.toSorted().join(' ');
}

/** Sends a series of requests to move replicas and returns the broker's results. */
async function moveReplicas({ port, root }: BrokerLocation, run: string): Promise<readonly string[]> {
  const conversation = new Conversation(port, run);
  const outcomes: string[] = [];
  try {
    const client = await conversation.connect();
    const { name } = await createTopic(conversation, client, 'moved', { partitions: 1 });
    await fill(client, { name, id: '' as never }, [batch(['a', 'b']), batch(['c'])]);
    const move = async (dir: string, topic: string, partitions: readonly number[], version = 2): Promise<void> => {
      const dirs = [{ path: dir.startsWith('/') ? dir : join(root, dir), topics: [{ name: topic, partitions }] }];
      const { results } = await client.send(AlterReplicaLogDirs, version, { dirs });
      const codes = results.flatMap((each) => each.partitions.map(({ errorCode }) => errorName(errorCode)));
      outcomes.push(`${topic === name ? 'topic' : topic} ${partitions.join()} to ${dir}: ${codes.join()}`);
    };
    const waitUntilIn = (dir: string): Promise<unknown> =>
      until(`the replica is in ${dir}`, async () => (await whereIs(client, name)) === dir);
    const first = await whereIs(client, name);
    await move('a', name, [0]);
    await waitUntilIn('a');
    await move('b', name, [0], 1);
    await waitUntilIn('b');
    await move('b', name, [0]);
    await move('/nowhere', name, [0]);
    await move('a', 'no-such-topic', [0]);
    await move('a', name, [7]);
    await move('a', name, []);
    outcomes.push(`started in one directory: ${['a', 'b'].includes(first)}, ended in ${await whereIs(client, name)}`);
  } finally {
    conversation.close();
  }
  return outcomes;
}

describeUnless(skipReason, 'two data directories in Apache Kafka 4.3.1 and in our broker', () => {
  const root = mkdtempSync(join(tmpdir(), 'trunkline-two-dirs-'));
  let kafka: ApacheKafka | undefined;
  let broker: TestProcess | undefined;
  let locations: { readonly kafka: BrokerLocation; readonly ours: BrokerLocation };

  beforeAll(async () => {
    locations = {
      kafka: { port: await freePortPair(), root: join(root, 'kafka') },
      ours: { port: await freePort(), root: join(root, 'ours') },
    };
    mkdirSync(locations.kafka.root);
    mkdirSync(locations.ours.root);
    const dirsOf = (location: BrokerLocation): string => ['a', 'b'].map((name) => join(location.root, name)).join(',');
    kafka = await startApacheKafka({
      version: APACHE_KAFKA_REFERENCE_VERSION,
      port: locations.kafka.port,
      properties: { 'log.dirs': dirsOf(locations.kafka) },
    });
    broker = await startBrokerProcess(locations.ours.port, dirsOf(locations.ours), { 'http.listener': 'off' });
  });
  afterAll(async () => {
    await broker?.kill();
    await kafka?.close();
    rmSync(root, { recursive: true, force: true });
  });

  it('responds identically to requests that move replicas', async () => {
    const run = Date.now().toString(36);
    const [theirs, ours] = await Promise.all([moveReplicas(locations.kafka, run), moveReplicas(locations.ours, run)]);
    expect(ours).toEqual(theirs);
    expect(ours.at(-1)).toBe('started in one directory: true, ended in b');
  });
});
