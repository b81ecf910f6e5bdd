import { silentLogger } from '@trunkline/kernel';
import { crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { type AnyApi, CreateTopics } from '@trunkline/kafka-protocol';
import { InProcessNetwork, startTestBroker } from '@trunkline/test-support';
import { KafkaClient } from '../src/client.js';
import type { BrokerResponse, RequestOptions, BodyOf, Cluster, Target } from '../src/cluster/cluster.js';

/** A client of a dedicated in-process broker. `another` creates further clients. */
export interface TestClient {
  readonly client: KafkaClient;
  another(): KafkaClient;
  close(): Promise<void>;
}

/** Starts a broker with a topic `mail` of two partitions. */
export async function startTestClient(): Promise<TestClient> {
  const network = new InProcessNetwork();
  const test = await startTestBroker({ network, config: { 'group.initial.rebalance.delay.ms': '0' } });
  const { host, port } = test.broker.addresses[0]!.advertised;
  const ports = { network, clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
  const another = (): KafkaClient => new KafkaClient({ bootstrap: `${host}:${port}` }, ports);
  const topics = [{ name: 'mail', numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }];
  await test.send(CreateTopics, 7, { topics, timeoutMs: 10_000, validateOnly: false });
  const client = another();
  const close = async (): Promise<void> => {
    await client.close();
    await test.stop();
  };
  return { client, another, close };
}

/** Wraps a cluster so that each `request` first awaits `before`, which returns the options to use. */
export function interceptRequests(
  cluster: Cluster,
  before: (api: AnyApi, options: RequestOptions) => RequestOptions | Promise<RequestOptions>,
): Cluster {
  const send = async <A extends AnyApi>(
    target: Target,
    api: A,
    body: BodyOf<A>,
    options: RequestOptions = {},
  ): Promise<BrokerResponse<A>> => cluster.request(target, api, body, await before(api, options));
  return new Proxy(cluster, {
    get(target, name) {
      if (name === 'request') return send;
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? (value as (...all: unknown[]) => unknown).bind(target) : value;
    },
  });
}
