// Three-node clusters of Trunkline and of Apache Kafka, with default settings. Each node is a broker and a controller.
import { APACHE_KAFKA_REFERENCE_VERSION } from '../../../libs/test-support/dist/apache-kafka-jars.js';
import { newClusterId, startApacheKafka } from '../../../libs/test-support/dist/apache-kafka.js';
import { freePorts } from '../../../libs/test-support/dist/ports.js';
import { NodeProcesses, THREE_REPLICAS, votersOf } from '../../e2e/node-processes.ts';
import { hasApacheKafka } from './servers.mjs';

const IDS = [1, 2, 3];

/** The ports by node id. The port after each is free too, for Apache Kafka's controller. */
async function reservePorts() {
  const first = await freePorts(2 * IDS.length);
  return new Map(IDS.map((id, index) => [id, first + 2 * index]));
}

class TrunklineNodes extends NodeProcesses {
  name = 'Trunkline';
  #settings;
  #program;

  constructor(ports, settings, program, ids) {
    super();
    this.ids = ids;
    this.ports = ports;
    this.#program = program;
    this.#settings = settings;
    if (ids.length === 1) return;
    const voters = votersOf(IDS, (id) => `127.0.0.1:${this.port(id)}`);
    this.#settings = { 'controller.quorum.voters': voters, ...THREE_REPLICAS, ...settings };
    const clusterId = newClusterId();
    for (const id of IDS) this.formatBroker(id, clusterId, program);
  }

  port = (id) => this.ports.get(id);
  pid = (id) => this.process(id).child.pid;

  async start(ids = this.ids) {
    const startOne = (id) => this.startBroker(id, this.port(id), { 'node.id': id, ...this.#settings }, this.#program);
    await Promise.all(ids.map(startOne));
  }
}

/** Formats the nodes without starting them. With the `ids` `[1]`, it is a single broker. */
export const trunklineNodes = async (settings, program, ids = IDS) =>
  new TrunklineNodes(await reservePorts(), settings, program, ids);

async function apacheKafkaNodes() {
  const ports = await reservePorts();
  const properties = {
    'controller.quorum.voters': votersOf(IDS, (id) => `127.0.0.1:${ports.get(id) + 1}`),
    ...THREE_REPLICAS,
    // Restore the defaults that the test fixture overrides.
    'num.partitions': '1',
    'offsets.topic.num.partitions': '50',
    'transaction.state.log.replication.factor': '3',
    'transaction.state.log.min.isr': '2',
    'share.coordinator.state.topic.replication.factor': '3',
    'share.coordinator.state.topic.min.isr': '2',
  };
  const javaArguments = ['-Dorg.slf4j.simpleLogger.defaultLogLevel=error'];
  const options = {
    version: APACHE_KAFKA_REFERENCE_VERSION,
    clusterId: newClusterId(),
    heapMb: 768,
    javaArguments,
    formatOnly: true,
  };
  const nodes = {};
  for (const [id, port] of ports)
    nodes[id] = await startApacheKafka({ ...options, port, properties: { ...properties, 'node.id': `${id}` } });
  const running = new Set();
  return {
    name: 'Apache Kafka',
    ids: IDS,
    ports,
    running,
    port: (id) => ports.get(id),
    pid: (id) => nodes[id].pid,
    log: (id, lines) => nodes[id].log().split('\n').slice(-lines).join('\n'),
    start: (ids = IDS) => Promise.all(ids.map((id) => nodes[id].start().then(() => running.add(id)))),
    kill(id) {
      running.delete(id);
      return nodes[id].kill();
    },
    close: () => Promise.all(IDS.map((id) => nodes[id].close())),
  };
}

/** Factories for the clusters to measure: Trunkline unless `peerOnly` is set, and Apache Kafka if it is installed. */
export function clusterFactories({ peerOnly = false }) {
  const kinds = peerOnly ? {} : { ours: trunklineNodes };
  return hasApacheKafka() ? { ...kinds, kafka: apacheKafkaNodes } : kinds;
}

/** Creates a cluster, passes it to `measure` and always closes it. An error includes the nodes' last log lines. */
export async function withNodes(create, measure, settings) {
  const nodes = await create(settings);
  try {
    return await measure(nodes);
  } catch (reason) {
    const logs = nodes.ids.map((id) => `--- node ${id}\n${nodes.log(id, 15)}`);
    throw new Error(`${nodes.name}: ${reason.message}\n${logs.join('\n')}`, { cause: reason });
  } finally {
    await nodes.close();
  }
}
