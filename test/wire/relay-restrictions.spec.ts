// The connections that a broker must not relay.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { ApiVersions, EXTENSION_SOFTWARE_NAME, OpenRelay } from '@trunkline/kafka-protocol';
import { LinkClient, type TestCluster, startTestCluster, until } from '@trunkline/test-support';
import { errorsIn, logIn, plainUsers } from './authorization/fixture.js';

const LISTENERS = ['CONTROLLER', 'NODES', 'OPEN', 'SASL', 'MIGRATING'];
const LOGIN_TIMEOUT_MS = 50;

let cluster: TestCluster;

beforeAll(async () => {
  const config = {
    'controller.listener.names': 'CONTROLLER',
    'inter.broker.listener.name': 'NODES',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl.plain.sasl.jaas.config': plainUsers(['alice']),
    'listener.name.migrating.plain.sasl.jaas.config': plainUsers(['alice']),
  };
  const configOf = (node: number) => {
    const usesSasl = (name: string) => name === 'SASL' || (name === 'MIGRATING' && node === 2);
    return {
      listeners: LISTENERS.map((name, at) => `${name}://127.0.0.1:${9_091 + 100 * at + node}`).join(),
      'listener.security.protocol.map': LISTENERS.map((name) => `${name}:${usesSasl(name) ? 'SASL_' : ''}PLAINTEXT`).join(), // prettier-ignore
      ...(node === 2 && { 'trunkline.authentication.timeout.ms': `${LOGIN_TIMEOUT_MS}` }),
    };
  };
  cluster = await startTestCluster({ nodes: 2, voters: 2, config, configOf });
}, 60_000);

afterAll(() => cluster.stop());

const connect = (listener: string, node = 1) => new LinkClient(cluster.node(node).broker.link(listener));

async function tryRelay(client: LinkClient, nodeId = 2) {
  const software = { clientSoftwareName: EXTENSION_SOFTWARE_NAME, clientSoftwareVersion: '1' };
  const { apiKeys } = await client.send(ApiVersions, 3, software);
  const errors = errorsIn(await client.send(OpenRelay, 0, { nodeId }));
  client.close();
  return { isOffered: apiKeys.some(({ apiKey }) => apiKey === OpenRelay.key), errors };
}

it('relays a listener that is no better protected than the inter-broker listener', async () => {
  expect(await tryRelay(connect('OPEN'))).toEqual({ isOffered: true, errors: [] });
});

it('does not relay a listener that is better protected', async () => {
  const alice = await logIn(connect('SASL'), 'alice');
  expect(await tryRelay(alice)).toEqual({ isOffered: false, errors: ['POLICY_VIOLATION'] });
});

it('does not relay the controller listener', async () => {
  expect(await tryRelay(connect('CONTROLLER'))).toEqual({ isOffered: false, errors: ['POLICY_VIOLATION'] });
});

it('does not let a client skip the login that the other broker requires', async () => {
  expect(await tryRelay(connect('MIGRATING'))).toEqual({ isOffered: true, errors: ['BROKER_NOT_AVAILABLE'] });
});

it('does not relay an old connection, whose user may have been removed since its login', async () => {
  const client = connect('OPEN', 2);
  await client.send(ApiVersions, 0, {});
  const oldAtMs = performance.now() + 2 * LOGIN_TIMEOUT_MS;
  await until('the connection is old', () => performance.now() > oldAtMs);
  expect(await tryRelay(client, 1)).toEqual({ isOffered: true, errors: ['POLICY_VIOLATION'] });
});
