import { describe, expect, it } from '@jest/globals';
import { InitProducerId, JoinGroup, Produce, errorCode } from '@trunkline/protocol';
import { HostileHarness, NO_LEAKS } from '../../../test/hostile-harness.js';
import { adminSettings } from '../../admin/admin-options.js';
import { KafkaCluster } from '../../cluster/kafka-cluster.js';
import { CLIENT_DEFAULTS, clientConfig } from '../../config.js';
import { consumerSettings } from '../../consumer/consumer-options.js';
import { Fetcher } from '../../consumer/fetcher.js';
import { showAddress } from './exports.js';
import { GroupMember } from '../../group/group-member.js';
import { PRODUCER_DEFAULTS, producerSettings } from '../../producer/producer-options.js';
import { shareConsumerSettings } from '../../share/share-options.js';

const client = (options: object) => clientConfig({ bootstrap: 'a:1', ...options });
const consumer = (options: object) => consumerSettings(options).fetcher;
const share = (options: object) => shareConsumerSettings({ groupId: 'g', ...options });

describe('former option names', () => {
  it.each<[string, string, unknown, (options: object) => object]>([
    ['throttleMsMax', 'maxThrottleMs', 7, client],
    ['requestsInFlightMax', 'maxInFlightRequests', 7, client],
    ['requestBytesInFlightMax', 'maxInFlightRequestBytes', 7, client],
    ['requestsWaitingMax', 'maxQueuedRequests', 7, client],
    ['responseBytesMax', 'maxResponseBytes', 7_000, client],
    ['decodedBytesMax', 'maxDecodedBytes', 7_000, client],
    ['batchBytesMax', 'maxBatchBytes', 7, producerSettings],
    ['requestBytesMax', 'maxRequestBytes', 7_000, producerSettings],
    ['inFlightMax', 'maxInFlightRequests', 2, producerSettings],
    ['bufferBytesMax', 'maxBufferBytes', 7_000, producerSettings],
    ['blockedRecordsMax', 'maxBlockedRecords', 7, producerSettings],
    ['lane', 'connectionName', 'bulk', producerSettings],
    ['partitionPrefetchBytesMax', 'maxPartitionPrefetchBytes', 7, consumer],
    ['prefetchBytesMax', 'maxPrefetchBytes', 7, consumer],
    ['decompressedBytesMax', 'maxDecompressedBytes', 7, consumer],
    ['decompressedBatchBytesMax', 'maxDecompressedBytes', 7, share],
    ['inFlightRecordsMax', 'maxInFlightRecords', 7, share],
    ['requestItemsMax', 'maxItemsPerRequest', 7, adminSettings],
  ])('%s sets and reads %s', (former, current, value, resolve) => {
    expect(resolve({ [former]: value })).toHaveProperty(current, value);
    expect(resolve({ [current]: value })).toHaveProperty(former, value);
  });

  it('can be read from the defaults', () => {
    expect([CLIENT_DEFAULTS.throttleMsMax, PRODUCER_DEFAULTS.inFlightMax]).toEqual([60_000, 5]);
  });

  it('override spread defaults, as the current names do', () => {
    expect(producerSettings({ ...PRODUCER_DEFAULTS, inFlightMax: 2 }).maxInFlightRequests).toBe(2);
    expect(producerSettings({ ...PRODUCER_DEFAULTS, maxInFlightRequests: 3 }).maxInFlightRequests).toBe(3);
  });

  it('override a spread config that is passed to KafkaCluster', () => {
    const { config, ports } = new HostileHarness().client.cluster;
    const cluster = new KafkaCluster({ ...config, requestsWaitingMax: 7 }, ports);
    expect([cluster.config.maxQueuedRequests, cluster.config.requestsWaitingMax]).toEqual([7, 7]);
  });
});

describe('former member names', () => {
  it('showAddress formats an address', () => {
    expect(showAddress({ host: '::1', port: 9092 })).toBe('[::1]:9092');
  });

  it('an observer is called through answered and batchAnswered', async () => {
    const calls: string[] = [];
    const harness = new HostileHarness(1, {
      observer: { answered: (api) => calls.push(api), batchAnswered: (topic) => calls.push(`batch of ${topic}`) },
    });
    harness.broker().on(InitProducerId, () => ({ throttleTimeMs: 0, errorCode: 0, producerId: 1n, producerEpoch: 0 }));
    harness.broker().on(Produce, () => ({ throttleTimeMs: 0, responses: [] }));
    await harness.outcome(harness.client.producer({ deliveryTimeoutMs: 100 }).send({ topic: 't', value: 'a' }));
    expect(calls).toEqual(expect.arrayContaining(['Produce', 'batch of t']));
    expect(await harness.leaks()).toEqual(NO_LEAKS);
  });

  it('trouble and troubleOf return the last error', async () => {
    const harness = new HostileHarness();
    harness.broker().on(JoinGroup, () => ({
      errorCode: errorCode('GROUP_AUTHORIZATION_FAILED'),
      memberId: '',
      leader: '',
      protocolName: '',
      members: [],
    }));
    const { cluster } = harness.client;
    const fetcher = new Fetcher(cluster, {}, { records: () => {}, failed: () => {} });
    fetcher.add('missing', 0, 0);
    const reader = harness.client.consumer();
    await reader.assign([{ topic: 'missing', partition: 0, offset: 0 }]);
    const listener = { onAssigned: () => {}, onRevoked: () => {}, onLost: () => {} };
    const member = new GroupMember(cluster, { groupId: 'g', topics: ['t'] }, listener);
    await harness.run(500);
    expect(fetcher.trouble?.code).toBe('LEADER_NOT_AVAILABLE');
    expect(fetcher.troubleOf('missing', 0)?.code).toBe('LEADER_NOT_AVAILABLE');
    expect(reader.trouble).toContain('LEADER_NOT_AVAILABLE');
    expect(member.trouble).toContain('GROUP_AUTHORIZATION_FAILED');
    fetcher.stop();
    await harness.outcome(member.close(100));
    expect(await harness.leaks()).toEqual(NO_LEAKS);
  });
});
