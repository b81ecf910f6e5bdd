import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { AlterReplicaLogDirs, DescribeLogDirs, errorName } from '@trunkline/protocol';
import {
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
} from '@trunkline/testing';
import { freePortPair } from '../../conformance/client/brokers.js';
import { batch, fill } from './batches.js';
import { Conversation } from './conversation.js';
import { makeTopic } from './topics.js';

const areJarsMissing = apacheKafkaJars() === undefined;
const leftOut = areJarsMissing ? 'its jars are missing: npm run kafka:jars' : whyLeftOut('Apache Kafka', '4.3.1');

/** A broker's port and the parent of its two data directories. */
interface Place {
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
async function story({ port, root }: Place, run: string): Promise<readonly string[]> {
  const on = new Conversation(port, run);
  const said: string[] = [];
  try {
    const client = await on.connect();
    const { name } = await makeTopic(on, client, 'moved', { partitions: 1 });
    await fill(client, { name, id: '' as never }, [batch(['a', 'b']), batch(['c'])]);
    const move = async (dir: string, topic: string, partitions: readonly number[], version = 2): Promise<void> => {
      const dirs = [{ path: dir.startsWith('/') ? dir : join(root, dir), topics: [{ name: topic, partitions }] }];
      const { results } = await client.send(AlterReplicaLogDirs, version, { dirs });
      const codes = results.flatMap((each) => each.partitions.map(({ errorCode }) => errorName(errorCode)));
      said.push(`${topic === name ? 'topic' : topic} ${partitions.join()} to ${dir}: ${codes.join()}`);
    };
    const settled = (dir: string): Promise<unknown> =>
      until(`the replica is in ${dir}`, async () => (await whereIs(client, name)) === dir);
    const first = await whereIs(client, name);
    await move('a', name, [0]);
    await settled('a');
    await move('b', name, [0], 1);
    await settled('b');
    await move('b', name, [0]);
    await move('/nowhere', name, [0]);
    await move('a', 'no-such-topic', [0]);
    await move('a', name, [7]);
    await move('a', name, []);
    said.push(`started in one directory: ${['a', 'b'].includes(first)}, ended in ${await whereIs(client, name)}`);
  } finally {
    on.close();
  }
  return said;
}

describeUnless(leftOut, 'two data directories in Apache Kafka 4.3.1 and in our broker', () => {
  const root = mkdtempSync(join(tmpdir(), 'trunkline-two-dirs-'));
  let kafka: ApacheKafka | undefined;
  let broker: TestProcess | undefined;
  let places: { readonly kafka: Place; readonly ours: Place };

  beforeAll(async () => {
    places = {
      kafka: { port: await freePortPair(), root: join(root, 'kafka') },
      ours: { port: await freePort(), root: join(root, 'ours') },
    };
    mkdirSync(places.kafka.root);
    mkdirSync(places.ours.root);
    const dirsOf = (place: Place): string => ['a', 'b'].map((name) => join(place.root, name)).join(',');
    kafka = await startApacheKafka({ port: places.kafka.port, properties: { 'log.dirs': dirsOf(places.kafka) } });
    broker = await startBrokerProcess(places.ours.port, dirsOf(places.ours), { 'http.listener': 'off' });
  });
  afterAll(async () => {
    await broker?.kill();
    await kafka?.close();
    rmSync(root, { recursive: true, force: true });
  });

  it('responds identically to requests that move replicas', async () => {
    const run = Date.now().toString(36);
    const [theirs, ours] = await Promise.all([story(places.kafka, run), story(places.ours, run)]);
    expect(ours).toEqual(theirs);
    expect(ours.at(-1)).toBe('started in one directory: true, ended in b');
  });
});
