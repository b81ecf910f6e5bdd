import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { OffsetFetch } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type TestClient, interceptRequests, startTestClient } from '../../test/test-client.js';
import type { KafkaClient } from '../client.js';
import type { Cluster } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { TopicPartition } from '../topic-partition.js';
import { Consumer } from './consumer.js';

/** Wraps a cluster so that OffsetFetch waits until `opened` resolves. */
function slowOffsets(cluster: Cluster, opened: Promise<void>): Cluster {
  return interceptRequests(cluster, async (api, options) => {
    if (api.key === OffsetFetch.key) await opened;
    return options;
  });
}

describe('a consumer in a group', () => {
  let test: TestClient;
  let client: KafkaClient;
  beforeAll(async () => {
    test = await startTestClient();
    ({ client } = test);
  });
  afterAll(() => test?.close());

  it('does not notify its listener of a partition that is revoked before its position is known', async () => {
    let open: () => void = () => {};
    const opened = new Promise<void>((resolve) => (open = resolve));
    const group = { groupId: 'slow', topics: ['mail'], heartbeatMs: 50 };
    const calls: string[] = [];
    const record = (what: string) => (partitions: readonly TopicPartition[]) =>
      void calls.push(`${what} ${partitions.map(({ partition }) => partition).join()}`);
    const first = new Consumer(slowOffsets(client.cluster, opened), { reset: 'earliest' });
    const listener = { onAssigned: record('gets'), onRevoked: record('loses'), onLost: record('loses') };
    await first.subscribe(group, listener);
    const second = client.consumer({ reset: 'earliest' });
    await second.subscribe(group);
    await until('the second has one of two', () => second.assignment.length === 1);
    open();
    await until('the first has the other', () => first.assignment.length === 1);
    const [kept] = first.assignment;
    await until('the first listener is notified', () => calls.length > 0);
    expect(calls).toEqual([`gets ${kept!.partition}`]);
    await second.close();
    await first.close();
    expect(calls.filter((line) => line.startsWith('loses')).join()).toContain(String(kept!.partition));
  });

  it.each(['UNKNOWN_MEMBER_ID', 'STALE_MEMBER_EPOCH'] as const)(
    'loads its positions again when %s outlasts commitTimeoutMs',
    async (code) => {
      let lookups = 0;
      const cluster = interceptRequests(client.cluster, (api, options) => {
        if (api.key === OffsetFetch.key && ++lookups === 1) throw new KafkaError(code, 'the member was fenced');
        return options;
      });
      const consumer = new Consumer(cluster, { reset: 'earliest', retryBackoffMaxMs: 100 });
      await consumer.subscribe({ groupId: code, topics: ['mail'], commitTimeoutMs: 1 });
      while (consumer.assignment.length < 2) await consumer.poll(20);
      expect(lookups).toBe(2);
      await consumer.close();
    },
  );
});
