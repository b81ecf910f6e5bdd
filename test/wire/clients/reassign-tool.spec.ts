import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { compression, crc32c } from '@trunkline/platform';
import { CreateTopics, DescribeConfigs, Metadata, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { QUICK_JAVA, RawClient, apacheKafkaJars, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { type Nodes, startTrunklineNodes } from '../../e2e/cluster/nodes.js';
import { run } from './client-process.js';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 23_400);
const TOPIC = 'moved';
const RATE = 1_000_000;
const BATCH_BYTES = 100_000;
const BATCHES = 60;
const TOPIC_CONFIGS = 2;
const BROKER_CONFIGS = 4;
/** The tests start about six JVMs. */
const TEST_TIMEOUT_MS = 300_000;

describeUnless(skipReason, 'kafka-reassign-partitions on three brokers', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-reassign-'));
  let nodes: Nodes;
  let client: RawClient;

  beforeAll(async () => {
    nodes = await startTrunklineNodes({ port: PORT, settings: { 'http.listener': 'off' } });
    client = await RawClient.connect(PORT);
    const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
    const topic = { name: TOPIC, numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    await until('the topic is created', async () => {
      const { topics } = await client.send(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
      return errorName(topics[0]!.errorCode) === 'NONE';
    });
    for (let batch = 0; batch < BATCHES; batch++) await produce(batch);
  });
  afterAll(async () => {
    client?.close();
    await nodes?.close();
    rmSync(dir, { recursive: true, force: true });
  });

  async function produce(fill: number): Promise<void> {
    const value = new Uint8Array(BATCH_BYTES).fill(fill);
    const records = buildBatch([{ value, timestampMs: 1_000 }], { crc32c, codecs: compression });
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }];
    const request = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
    const { responses } = await client.send(Produce, 9, request);
    expect(errorName(responses[0]!.partitionResponses[0]!.errorCode)).toBe('NONE');
  }

  function reassign(replicas: readonly number[], ...flags: readonly string[]): Promise<string> {
    const file = join(dir, 'plan.json');
    writeFileSync(file, JSON.stringify({ version: 1, partitions: [{ topic: TOPIC, partition: 0, replicas }] }));
    const tool = 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand';
    const where = ['--bootstrap-server', nodes.bootstrap, '--reassignment-json-file', file];
    const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error';
    return run('java', [...QUICK_JAVA, '-Xmx256M', quiet, '-cp', `${jars}/*`, tool, ...where, ...flags]);
  }

  async function replicas(): Promise<string> {
    const { topics } = await client.send(Metadata, 12, { topics: [{ name: TOPIC }], allowAutoTopicCreation: false });
    return topics[0]!.partitions[0]!.replicaNodes.join();
  }

  /** Returns the throttle configs that are set on a resource. Each broker describes only itself. */
  async function throttlesOf(port: number, resourceType: number, resourceName: string): Promise<readonly string[]> {
    const connection = await RawClient.connect(port);
    const resources = [{ resourceType, resourceName, configurationKeys: null }];
    const { results } = await connection.send(DescribeConfigs, 4, { resources });
    connection.close();
    const isSet = (source: number | undefined): boolean => source === 1 || source === 2;
    return results[0]!.configs
      .filter(({ name, configSource }) => name.includes('throttled') && isSet(configSource))
      .map(({ name, value }) => `${resourceName}: ${name}=${value}`);
  }

  async function throttles(): Promise<readonly string[]> {
    const ofBrokers = nodes.ids.map((id) => throttlesOf(PORT + id - 1, BROKER_CONFIGS, `${id}`));
    return (await Promise.all([throttlesOf(PORT, TOPIC_CONFIGS, TOPIC), ...ofBrokers])).flat();
  }

  it('moves a replica at the --throttle rate, and --verify removes the throttle', async () => {
    const startedMs = performance.now();
    const output = await reassign([2, 3], '--execute', '--throttle', `${RATE}`);
    expect(output).toContain('Successfully started partition reassignment');
    expect(await throttles()).toEqual([
      'moved: leader.replication.throttled.replicas=0:1,0:2',
      'moved: follower.replication.throttled.replicas=0:3',
      ...nodes.ids.flatMap((id) =>
        ['leader', 'follower'].map((side) => `${id}: ${side}.replication.throttled.rate=${RATE}`),
      ),
    ]);
    await until('the replica has moved', async () => (await replicas()) === '2,3', 60_000);
    const tookMs = performance.now() - startedMs;
    expect(tookMs).toBeGreaterThan((1000 * (BATCHES - 2) * BATCH_BYTES) / RATE - 1000);
    expect(await reassign([2, 3], '--verify')).toMatch(/is completed[^]*Clearing broker-level throttles/);
    expect(await throttles()).toEqual([]);
  }, TEST_TIMEOUT_MS); // prettier-ignore

  it('stops a reassignment with --cancel and restores the previous state', async () => {
    await reassign([2, 1], '--execute', '--throttle', '1000');
    expect(await replicas()).toBe('2,1,3');
    expect(await reassign([2, 1], '--verify')).toContain('still in progress');
    const output = await reassign([2, 1], '--cancel');
    expect(output).toContain('Successfully cancelled partition reassignment for: moved-0');
    expect(await replicas()).toBe('2,3');
    expect(await throttles()).toEqual([]);
  }, TEST_TIMEOUT_MS); // prettier-ignore
});
