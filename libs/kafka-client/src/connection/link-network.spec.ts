import { afterEach, describe, expect, it } from '@jest/globals';
import { type Address, silentLogger } from '@trunkline/kernel';
import { crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import { CreateTopics } from '@trunkline/kafka-protocol';
import { type TestBroker, startTestBroker } from '@trunkline/test-support';
import { KafkaClient } from '../client.js';
import { LinkNetwork, type LinkTo } from './link-network.js';

const closing: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

function clientOf(linkTo: LinkTo, options: { requestTimeoutMs?: number } = {}): KafkaClient {
  const network = new LinkNetwork(linkTo);
  const ports = { network, clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
  const client = new KafkaClient({ bootstrap: 'embedded:1', ...options }, ports);
  closing.unshift(() => client.close());
  return client;
}

async function start(): Promise<TestBroker> {
  const test = await startTestBroker();
  closing.push(() => test.stop());
  return test;
}

describe('LinkNetwork', () => {
  it('connects a client to an in-process broker at every address', async () => {
    const { broker } = await start();
    const addresses: Address[] = [];
    const client = clientOf((address) => {
      addresses.push(address);
      return broker.link();
    });
    const topics = [{ name: 't', numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }];
    await client.cluster.request({ kind: 'controller' }, CreateTopics, { topics, timeoutMs: 5_000 });
    expect((await client.cluster.topic('t'))?.partitions).toHaveLength(2);
    const [nodeId] = client.cluster.image.brokers.keys();
    expect(await client.cluster.versionOf(nodeId!, CreateTopics)).toBe(7);
    expect(addresses.length).toBeGreaterThan(1);
    expect(addresses[0]).toEqual({ host: 'embedded', port: 1 });
  });

  it('produces a record over a link', async () => {
    const test = await start();
    const client = clientOf(() => test.broker.link());
    const topics = [{ name: 'r', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
    await client.cluster.request({ kind: 'controller' }, CreateTopics, { topics, timeoutMs: 5_000 });
    const sent = await client.producer().send({ topic: 'r', value: new TextEncoder().encode('hello') });
    expect(Number(sent.offset)).toBe(0);
  });

  it('reconnects after the broker restarts', async () => {
    const test = await start();
    const client = clientOf(() => test.broker.link());
    await client.connect();
    await test.restart();
    await client.cluster.refresh([]);
    expect(client.cluster.image.brokers.size).toBe(1);
  });

  it('refuses connections to unknown addresses', async () => {
    const client = clientOf(() => undefined, { requestTimeoutMs: 2_000 });
    await expect(client.connect()).rejects.toThrow(/UNREACHABLE.*ECONNREFUSED embedded:1/);
  });

  it('refuses connections to a closed broker', async () => {
    const network = new LinkNetwork(() => {
      throw new Error('closed');
    });
    await expect(network.connect({ host: 'a', port: 1 }, 10)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });

  it('delegates unknown addresses to the fallback network', async () => {
    const fallback = new LinkNetwork((address) => {
      throw new Error(`beyond ${'host' in address ? address.host : ''}`);
    });
    const network = new LinkNetwork(() => undefined, fallback);
    await expect(network.connect({ host: 'far', port: 1 }, 10)).rejects.toMatchObject({
      cause: { message: 'beyond far' },
    });
    await expect(network.listen({ host: 'far', port: 1 })).rejects.toMatchObject({ code: 'EADDRNOTAVAIL' });
  });
});
