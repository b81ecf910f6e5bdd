import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import type { Network } from '@trunkline/kernel';
import { ApiVersions, EXTENSION_SOFTWARE_NAME } from '@trunkline/kafka-protocol';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { nodePorts } from '../../conformance/client/brokers.js';

const SOFTWARE = { clientSoftwareName: EXTENSION_SOFTWARE_NAME, clientSoftwareVersion: 'test' };
let cluster: TestCluster;
let client: KafkaClient | undefined;

beforeEach(async () => void (cluster = await startTestCluster({ nodes: 2 })));
afterEach(async () => {
  await client?.close();
  await cluster.stop();
});

it.each([
  ['its bootstrap connection', 1],
  ['a later connection', 2],
])('replaces %s if a stale name has led it to another broker', async (_, nodeId) => {
  const ports = cluster.bootstrap.map((address) => Number(address.split(':')[1]));
  const real = cluster.network.of('client');
  let isStale = true;
  const connect: Network['connect'] = (address, timeoutMs) => {
    const isSwapped = isStale && 'port' in address;
    return real.connect(
      isSwapped ? { ...address, port: ports.find((port) => port !== address.port)! } : address,
      timeoutMs,
    );
  };
  client = new KafkaClient({ bootstrap: [cluster.bootstrap[0]!] }, nodePorts({ network: { ...real, connect } }));
  await client.connect();
  const reached = () =>
    client!.cluster
      .request({ kind: 'node', nodeId }, ApiVersions, SOFTWARE, { timeoutMs: 1_000 })
      .then(({ body }) => body.trunklineNodeId, String);

  expect(await reached()).toEqual(expect.stringContaining(`node ${3 - nodeId} responds at this address`));
  isStale = false;
  await until('it reaches the right broker', async () => (await reached()) === nodeId, 20_000);
});

it('does not report the node id to other clients', async () => {
  const response = await cluster.send(1, ApiVersions, 4, { ...SOFTWARE, clientSoftwareName: 'other' });
  expect(response.trunklineNodeId).toBe(-1);
});
