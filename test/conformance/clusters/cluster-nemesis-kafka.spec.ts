import { kafka } from '@trunkline/engine-kafka';
import { KafkaClient } from '@trunkline/kafka-client';
import {
  type ApacheKafkaCluster,
  apacheKafkaVersion,
  describeUnless,
  startApacheKafkaCluster,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { nodePorts } from '../client/brokers.js';
import { type CrashTestCluster, describeWithBrokerCrashes } from '../broker-crashes.js';
import { SHORTER_THAN_KAFKA_FAILOVER } from '../crash-exemptions.js';
import { KAFKA_FEATURES } from '../kafka-features.js';

const PORT = Number(process.env['TRUNKLINE_TEST_PORT'] ?? 30_100) + 40;
const RECOVERY_TIMEOUT_MS = 120_000;

/** Three Apache Kafka nodes. Every second crash is a graceful shutdown, as in a rolling restart. */
class ApacheNodes implements CrashTestCluster {
  readonly nodes = [1, 2, 3];
  readonly #client: KafkaClient;
  #crashCount = 0;

  private constructor(private readonly cluster: ApacheKafkaCluster) {
    this.#client = new KafkaClient({ bootstrap: cluster.bootstrap }, nodePorts());
  }

  static async start(): Promise<ApacheNodes> {
    const properties = { 'min.insync.replicas': '2', 'num.partitions': '4' };
    const nodes = new ApacheNodes(await startApacheKafkaCluster({ port: PORT, properties }));
    await nodes.waitUntilHealthy();
    return nodes;
  }

  engine() {
    return kafka({ brokers: this.cluster.bootstrap.split(',') });
  }

  async crash(node: number): Promise<void> {
    this.#crashCount += 1;
    await (this.#crashCount % 2 === 1 ? this.cluster.node(node).kill() : this.cluster.node(node).stop());
  }

  restart(node: number): Promise<void> {
    return this.cluster.node(node).start();
  }

  async waitUntilHealthy(): Promise<void> {
    const admin = this.#client.admin();
    const isHealthy = async (): Promise<boolean> => {
      const { brokers } = await admin.cluster.describe();
      const names = (await admin.topics.list()).map(({ name }) => name);
      const described = await admin.topics.describe(names);
      const partitions = names.flatMap((name) => described.get(name)?.value?.partitions ?? []);
      return brokers.length === 3 && partitions.every(({ isr, replicas }) => isr.length === replicas.length);
    };
    await until('three brokers are registered and all replicas are in sync', isHealthy, RECOVERY_TIMEOUT_MS);
  }

  async close(): Promise<void> {
    await this.#client.close({ timeoutMs: 3_000 });
    await this.cluster.close();
  }
}

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'the bus', () =>
  describeWithBrokerCrashes(
    'kafka, on three Apache Kafka nodes with crashes and rolling restarts',
    { ...KAFKA_FEATURES, transactions: true },
    () => ApacheNodes.start(),
    SHORTER_THAN_KAFKA_FAILOVER,
  ),
);
