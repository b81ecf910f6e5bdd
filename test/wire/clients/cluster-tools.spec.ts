import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { apacheKafkaJars, describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { type Nodes, startApacheKafkaNodes, startTrunklineNodes } from '../../e2e/cluster/nodes.js';
import { KafkaTools } from './kafka-tools.js';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined ? 'the Apache Kafka jars are missing: run npm run kafka:jars' : whyLeftOut('Apache Kafka', '4');
/** A port range that the client conformance specs and the engine specs do not use. */
const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 130;
const SETTINGS = {
  'broker.rack': 'here',
  'auto.leader.rebalance.enable': 'false',
  'auto.create.topics.enable': 'false',
};

/**
 * The snapshots match what these tools print against three Apache Kafka nodes, except for ids, ports and directories.
 * Set `CLUSTER=kafka` to run the same specs against Apache Kafka.
 */
describeUnless(skipReason, 'Apache Kafka’s tools on three nodes', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-cluster-tools-'));
  let nodes: Nodes;
  let tools: KafkaTools;

  beforeAll(async () => {
    const start = process.env['CLUSTER'] === 'kafka' ? startApacheKafkaNodes : startOurs;
    nodes = await start(PORT, SETTINGS);
    tools = new KafkaTools(jars!, nodes.bootstrap);
  }, 180_000);
  afterAll(async () => {
    await tools?.close();
    await nodes?.close();
    rmSync(dir, { recursive: true, force: true });
  });

  const startOurs = (port: number, settings: Readonly<Record<string, string>>) =>
    startTrunklineNodes({ port, settings });
  const print = async (...lines: readonly string[]): Promise<string> => {
    let output = '';
    for (const line of lines) output += `\n$ ${line.replace(`${dir}/`, '')}\n${normalise(await tools.run(line))}`;
    return output;
  };
  const plan = (name: string, partitions: readonly object[]): string => {
    const path = join(dir, name);
    writeFileSync(path, JSON.stringify({ version: 1, partitions }));
    return path;
  };
  const waitUntilInSync = (): Promise<unknown> =>
    until(
      'every replica is in sync',
      async () => (await tools.run('kafka-topics --describe --under-replicated-partitions')).trim() === '',
      60_000,
    );

  it('describe the cluster, alter configs and reassign partitions', async () => {
    const move = plan('move.json', [{ topic: 'orders', partition: 0, replicas: [2, 3] }]);
    expect(
      await print(
        'kafka-cluster list-endpoints',
        'kafka-topics --create --topic orders --replica-assignment 1:2:3,2:3:1',
        'kafka-topics --describe --topic orders',
        'kafka-leader-election --election-type preferred --topic orders --partition 1',
        'kafka-configs --entity-type topics --entity-name orders --alter --add-config min.insync.replicas=3',
        'kafka-topics --describe --at-min-isr-partitions',
        'kafka-configs --entity-type topics --entity-name orders --alter --delete-config min.insync.replicas',
        `kafka-reassign-partitions --execute --reassignment-json-file ${move}`,
      ),
    ).toMatchInlineSnapshot(`
     "
     $ kafka-cluster list-endpoints
     ID         HOST      PORT       RACK STATE      ENDPOINT_TYPE
     1          127.0.0.1 PORT      here unfenced   broker
     2          127.0.0.1 PORT      here unfenced   broker
     3          127.0.0.1 PORT      here unfenced   broker

     $ kafka-topics --create --topic orders --replica-assignment 1:2:3,2:3:1
     Created topic orders.

     $ kafka-topics --describe --topic orders
     Topic: orders	TopicId: …	PartitionCount: 2	ReplicationFactor: 3	Configs: min.insync.replicas=2
     	Topic: orders	Partition: 0	Leader: 1	Replicas: 1,2,3	Isr: 1,2,3	Elr: 	LastKnownElr:
     	Topic: orders	Partition: 1	Leader: 2	Replicas: 2,3,1	Isr: 2,3,1	Elr: 	LastKnownElr:

     $ kafka-leader-election --election-type preferred --topic orders --partition 1
     Valid replica already elected for partitions orders-1

     $ kafka-configs --entity-type topics --entity-name orders --alter --add-config min.insync.replicas=3
     Completed updating config for topic orders.

     $ kafka-topics --describe --at-min-isr-partitions
     	Topic: orders	Partition: 0	Leader: 1	Replicas: 1,2,3	Isr: 1,2,3	Elr: 	LastKnownElr:
     	Topic: orders	Partition: 1	Leader: 2	Replicas: 2,3,1	Isr: 2,3,1	Elr: 	LastKnownElr:

     $ kafka-configs --entity-type topics --entity-name orders --alter --delete-config min.insync.replicas
     Completed updating config for topic orders.

     $ kafka-reassign-partitions --execute --reassignment-json-file move.json
     Current partition replica assignment
     {"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,3],"log_dirs":[…]}]}
     Save this to use as the --reassignment-json-file option during rollback
     Successfully started partition reassignment for orders-0
     "
    `);
    await until(
      'the reassignment has completed',
      async () => (await tools.run('kafka-reassign-partitions --list')).startsWith('No '),
      60_000,
    );
    expect(
      await print(
        `kafka-reassign-partitions --verify --reassignment-json-file ${move}`,
        'kafka-topics --describe --topic orders',
      ),
    ).toMatchInlineSnapshot(`
     "
     $ kafka-reassign-partitions --verify --reassignment-json-file move.json
     Status of partition reassignment:
     Reassignment of partition orders-0 is completed.
     Clearing broker-level throttles on brokers 1,2,3
     Clearing topic-level throttles on topic orders

     $ kafka-topics --describe --topic orders
     Topic: orders	TopicId: …	PartitionCount: 2	ReplicationFactor: 2	Configs: min.insync.replicas=2
     	Topic: orders	Partition: 0	Leader: 2	Replicas: 2,3	Isr: 2,3	Elr: 	LastKnownElr:
     	Topic: orders	Partition: 1	Leader: 2	Replicas: 2,3,1	Isr: 2,3,1	Elr: 	LastKnownElr:
     "
    `);
  });

  it('report the correct state while a node is down and after it restarts', async () => {
    await tools.run('kafka-topics --create --topic spread --replica-assignment 1:2:3,2:3:1');
    await tools.run('kafka-topics --create --topic lone --replica-assignment 2');
    await waitUntilInSync();
    await nodes.kill(2);
    await until(
      'the node is fenced',
      async () => !(await tools.run('kafka-cluster list-endpoints')).includes('\n2 '),
      60_000,
    );
    expect(
      await print(
        'kafka-cluster list-endpoints --include-fenced-brokers',
        'kafka-topics --describe --topic spread',
        'kafka-topics --describe --unavailable-partitions',
        'kafka-leader-election --election-type preferred --topic spread --partition 0',
      ),
    ).toMatchInlineSnapshot(`
     "
     $ kafka-cluster list-endpoints --include-fenced-brokers
     ID         HOST      PORT       RACK STATE      ENDPOINT_TYPE
     1          127.0.0.1 PORT      here unfenced   broker
     2          127.0.0.1 PORT      here fenced     broker
     3          127.0.0.1 PORT      here unfenced   broker

     $ kafka-topics --describe --topic spread
     Topic: spread	TopicId: …	PartitionCount: 2	ReplicationFactor: 3	Configs: min.insync.replicas=2
     	Topic: spread	Partition: 0	Leader: 1	Replicas: 1,2,3	Isr: 1,3	Elr: 	LastKnownElr:
     	Topic: spread	Partition: 1	Leader: 3	Replicas: 2,3,1	Isr: 3,1	Elr: 	LastKnownElr:

     $ kafka-topics --describe --unavailable-partitions
     	Topic: lone	Partition: 0	Leader: none	Replicas: 2	Isr: 	Elr: 2	LastKnownElr: 2

     $ kafka-leader-election --election-type preferred --topic spread --partition 0
     Valid replica already elected for partitions spread-0
     "
    `);
    await nodes.start(2);
    await waitUntilInSync();
    expect(
      await print(
        'kafka-leader-election --election-type preferred --topic spread --partition 1',
        'kafka-topics --describe --unavailable-partitions',
      ),
    ).toMatchInlineSnapshot(`
     "
     $ kafka-leader-election --election-type preferred --topic spread --partition 1
     Successfully completed leader election (PREFERRED) for partitions spread-1

     $ kafka-topics --describe --unavailable-partitions
     "
    `);
  });
});

/** Removes the parts of the output that differ between runs. */
function normalise(output: string): string {
  return output
    .replaceAll(/TopicId: \S{22}/g, 'TopicId: …')
    .replaceAll(/127\.0\.0\.1 \d+/g, '127.0.0.1 PORT')
    .replaceAll(/"log_dirs":\[[^\]]*\]/g, '"log_dirs":[…]')
    .replaceAll(/[ \t]+$/gm, '')
    .replaceAll(/\n{2,}/g, '\n');
}
