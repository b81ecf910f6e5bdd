import { afterEach, describe, expect, it } from '@jest/globals';
import {
  type ClientOptions,
  type FetcherOptions,
  Fetcher,
  KafkaClient,
  PUSH_CONNECTION,
} from '@trunkline/kafka-client';
import { type Network, fromUtf8 } from '@trunkline/kernel';
import { NodeNetwork } from '@trunkline/platform';
import { startTestCluster, until } from '@trunkline/test-support';
import { plainUsers } from '../../../wire/authorization/fixture.js';
import { batchOf, createTopic, produce } from '../../../wire/data-fixture.js';
import { pushBrokers } from '../../../wire/push-fixture.js';
import { nodePorts } from '../../../conformance/client/brokers.js';

const start = pushBrokers();
const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

interface ReaderOptions {
  readonly network?: Network;
  readonly client?: Partial<ClientOptions>;
  readonly fetcher?: FetcherOptions;
}

/** A fetcher in push mode, with what it has delivered and what its client has sent. */
async function startReader(bootstrap: string | readonly string[], options: ReaderOptions = {}) {
  const sent: string[] = [];
  const disconnects: string[] = [];
  const observer = {
    requestSent: (api: string, nodeId: number) => void sent.push(`${api}@${nodeId}`),
    disconnected: (_nodeId: number, name: string, { code }: { code: string }) => {
      if (name === PUSH_CONNECTION) disconnects.push(code);
    },
  };
  const ports = nodePorts({ network: options.network ?? new NodeNetwork() });
  const client = new KafkaClient({ bootstrap, observer, ...options.client }, ports);
  const values: string[][] = [[], []];
  const fetcher = new Fetcher(
    client.cluster,
    { push: true, maxWaitMs: 60_000, retryBackoffMaxMs: 50, ...options.fetcher },
    {
      records: ({ partition, batches }) => {
        for (const batch of batches) for (const { value } of batch.records()) values[partition]!.push(fromUtf8(value!));
      },
      failed: (_topic, partition, error) => void values[partition]!.push(error.code),
    },
  );
  cleanups.push(() => {
    fetcher.stop();
    return client.close({ timeoutMs: 100 });
  });
  await client.connect();
  const count = (request: string): number => sent.filter((one) => one.startsWith(request)).length;
  const waitFor = (value: string, partition = 0) =>
    until(`${value} is delivered`, () => values[partition]!.at(-1) === value);
  return { client, fetcher, values, count, waitFor, disconnects };
}

async function readingTwoPartitions(options: ReaderOptions = {}, config: Record<string, string> = {}) {
  const broker = await start({ config });
  const topic = await createTopic(broker.test, 'orders', {}, 2);
  const reader = await startReader(`127.0.0.1:${broker.port}`, options);
  await reader.client.cluster.topic('orders');
  for (const partition of [0, 1]) reader.fetcher.add('orders', partition, 0);
  const write = (value: string, partition = 0) => produce(broker.test, topic, batchOf([value]), { partition });
  const deliver = async (value: string, partition = 0): Promise<void> => {
    await write(value, partition);
    await reader.waitFor(value, partition);
  };
  return { ...broker, ...reader, write, deliver };
}

describe('a fetcher in push mode', () => {
  it('reads more than its window with one request', async () => {
    const { deliver, values, count } = await readingTwoPartitions({ fetcher: { maxPartitionPrefetchBytes: 2 ** 24 } });
    const written = ['a', 'b', 'c', 'd', 'e'].map((letter) => letter.repeat(400_000));
    for (const value of written) await deliver(value);
    expect(values[0]!.map((value) => value[0])).toEqual(['a', 'b', 'c', 'd', 'e']);
    expect(count('Fetch')).toBe(1);
  });

  it('pauses, resumes, seeks and removes one partition while the other continues', async () => {
    const { deliver, write, values, fetcher, waitFor, count, test } = await readingTwoPartitions();
    await deliver('a');
    fetcher.pause('orders', 0);
    await deliver('x', 1);
    await until('the subscription is replaced', () => count('Fetch') === 2);
    await write('b');
    await deliver('y', 1);
    expect(values[0]).toEqual(['a']);
    fetcher.resume('orders', 0);
    await waitFor('b');

    const crossing = write('c');
    fetcher.seek('orders', 0, 1);
    await crossing;
    await waitFor('c');
    fetcher.remove('orders', 0);
    await write('d');
    await deliver('z', 1);
    expect(values).toEqual([
      ['a', 'b', 'b', 'c'],
      ['x', 'y', 'z'],
    ]);
    fetcher.stop();
    await until('no fetch is parked', () => test.broker.components.delayed.waiting === 0);
  });

  it('stops reading a partition whose buffer is full, until it is drained', async () => {
    const reader = await readingTwoPartitions({ fetcher: { maxPartitionPrefetchBytes: 500 } });
    await reader.deliver('a'.repeat(1_000));
    await until('the subscription is replaced', () => reader.count('Fetch') === 2);
    await reader.write('b');
    await reader.deliver('x', 1);
    expect(reader.values[0]).toHaveLength(1);
    reader.fetcher.drained('orders', 0, 10_000);
    await reader.waitFor('b');
  });

  it('fetches from a broker without push mode, and subscribes once that is upgraded', async () => {
    const { deliver, count, test, port, values } = await readingTwoPartitions({}, { 'trunkline.push.enable': 'false' });
    for (const value of ['a', 'b', 'c']) await deliver(value);
    expect(count('OpenPush')).toBe(0);
    expect(count('Fetch')).toBeGreaterThanOrEqual(3);

    await test.restart({ 'trunkline.push.enable': 'true', listeners: `PLAINTEXT://127.0.0.1:${port}` });
    await deliver('d');
    const before = count('Fetch');
    for (const value of ['e', 'f', 'g']) await deliver(value);
    expect(count('Fetch')).toBe(before);

    await test.restart({ 'trunkline.push.enable': 'false' });
    await deliver('h');
    expect(values[0]!.join('')).toBe('abcdefgh');
  });

  it('reports a broker that has gone silent, and continues on a new connection', async () => {
    const links: { pause(): void }[] = [];
    const network = new NodeNetwork();
    const connect = network.connect.bind(network);
    network.connect = async (...args) => {
      const link = await connect(...args);
      links.push(link);
      return link;
    };
    const reader = await readingTwoPartitions({ network, fetcher: { maxWaitMs: 20, requestTimeoutMs: 200 } });
    await reader.deliver('a');
    links.at(-1)!.pause();
    await reader.deliver('b');
    expect(reader.disconnects).toContain('TIMED_OUT');
    expect(reader.values[0]).toEqual(['a', 'b']);
  });

  it('delivers each record once while its connection re-authenticates', async () => {
    const { test, port } = await start({
      config: {
        listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers([]),
        'connections.max.reauth.ms': '600',
      },
    });
    await createTopic(test, 'orders');
    const sasl = { mechanism: 'PLAIN', username: 'admin', password: 'admin' } as const;
    const { client, fetcher, values, count, waitFor } = await startReader(`127.0.0.1:${port}`, { client: { sasl } });
    const producer = client.producer({ connectionName: PUSH_CONNECTION });
    fetcher.add('orders', 0, 0);
    const written: string[] = [];
    await until('both connections have logged in twice', async () => {
      written.push(`${written.length}`);
      await producer.send({ topic: 'orders', value: written.at(-1)! });
      return count('SaslHandshake') >= 4;
    });
    await producer.send({ topic: 'orders', value: 'last' });
    await waitFor('last');
    expect(values[0]).toEqual([...written, 'last']);
  });

  it('follows a leader change in mid-stream to a broker without push mode', async () => {
    const cluster = await startTestCluster({
      nodes: 3,
      configOf: (node) => ({ 'trunkline.push.enable': `${node !== 3}` }),
    });
    cleanups.push(() => cluster.stop());
    const network = cluster.network.of('client');
    const { client, fetcher, values, count, waitFor } = await startReader(cluster.bootstrap, { network });
    (await client.admin().topics.create([{ name: 'orders', assignments: [[2, 3, 1]] }])).check();
    const producer = client.producer({ connectionName: PUSH_CONNECTION });
    fetcher.add('orders', 0, 0);
    await producer.send({ topic: 'orders', value: '0' });
    await waitFor('0');
    const written = ['0'];
    let isStopped = false;
    const stopping = cluster.stopNode(2).then(() => (isStopped = true));
    for (let after = 0; after < 10; after += isStopped ? 1 : 0) {
      written.push(`${written.length}`);
      await producer.send({ topic: 'orders', value: written.at(-1)! });
    }
    await stopping;
    await waitFor(written.at(-1)!);
    expect(values[0]).toEqual(written);
    expect([count('OpenPush@2') > 0, count('OpenPush@3'), count('Fetch@3') > 0]).toEqual([true, 0, true]);
  });
});
