import { expect, it, jest } from '@jest/globals';
import { type KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { BrokerProbes } from './broker-probes.js';

it.each([
  ['CLUSTER_AUTHORIZATION_FAILED', { isLost: false, requests: 1 }],
  ['UNREACHABLE', { isLost: true, requests: 2 }],
] as const)('repeats a quorum check that fails with %s only if it can succeed', async (code, expected) => {
  const describeQuorum = jest.fn(() => Promise.reject(new KafkaError(code, 'failed')));
  const admin = { cluster: { describeFeatures: () => Promise.resolve(), describeQuorum } };
  const client = { admin: () => admin, cluster: { image: { brokers: new Map([[1, {}]]) } } };
  const probes = new BrokerProbes(client as unknown as KafkaClient);
  await probes.isQuorumLost();
  expect({ isLost: await probes.isQuorumLost(), requests: describeQuorum.mock.calls.length }).toEqual(expected);
});
