import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { crc32c } from '@trunkline/platform';
import {
  Fetch,
  InitProducerId,
  ListOffsets,
  Produce,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupHeartbeat,
  errorCode,
} from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { HostileHarness, NO_LEAKS, TOPIC_ID } from '../test/hostile-harness.js';
import { Fetcher } from './consumer/fetcher.js';
import type { ClientObserver } from './observer.js';

const BATCH = buildBatch(
  [1, 2].map(() => ({ key: null, value: new Uint8Array(1), timestampMs: 1 })),
  { crc32c },
);

let log: string[];
let harness: HostileHarness;

/** Starts a client with this observer. */
function start(observer: ClientObserver): void {
  harness = new HostileHarness(1, { observer });
}

beforeEach(() => {
  log = [];
});

afterEach(async () => {
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

describe('ClientObserver', () => {
  it('is notified when each batch is sent and completed', async () => {
    start({
      batchSent: (topic, partition, records, bytes) =>
        log.push(`sent ${topic}/${partition}: ${records} records ${bytes > 60}`),
      batchCompleted: (topic, partition, records, bytes, tookMs, error) =>
        log.push(`completed ${topic}/${partition}: ${records} records ${bytes > 60} ${tookMs} ms ${error?.code}`),
    });
    harness.broker().on(InitProducerId, () => ({ throttleTimeMs: 0, errorCode: 0, producerId: 1n, producerEpoch: 0 }));
    let time = 0;
    harness.broker().on(Produce, () => ({
      throttleTimeMs: 0,
      responses: [
        {
          topicId: TOPIC_ID,
          name: 't',
          partitionResponses: [
            {
              index: 0,
              errorCode: time++ === 0 ? errorCode('NOT_ENOUGH_REPLICAS') : 0,
              baseOffset: 0n,
              logAppendTimeMs: -1n,
              logStartOffset: 0n,
              recordErrors: [],
              errorMessage: null,
            },
          ],
        },
      ],
    }));
    const producer = harness.client.producer();
    const records = [1, 2].map(() => ({ topic: 't', value: new Uint8Array(3) }));
    expect(await harness.outcome(producer.sendAll(records))).toHaveLength(2);
    expect(log).toEqual([
      'sent t/0: 2 records true',
      'completed t/0: 2 records true 0 ms NOT_ENOUGH_REPLICAS',
      'sent t/0: 2 records true',
      'completed t/0: 2 records true 0 ms undefined',
    ]);
  });

  it('is notified of the records and bytes of a fetch', async () => {
    start({
      recordsFetched: (topic, partition, records, bytes) =>
        log.push(`${topic}/${partition}: ${records} records, ${bytes} bytes`),
    });
    let time = 0;
    harness.broker().on(ListOffsets, () => 'silence');
    harness.broker().on(Fetch, () =>
      time++ > 0
        ? 'silence'
        : {
            throttleTimeMs: 0,
            errorCode: 0,
            sessionId: 0,
            responses: [
              {
                topic: 't',
                topicId: TOPIC_ID,
                partitions: [
                  {
                    partitionIndex: 0,
                    errorCode: 0,
                    highWatermark: 2n,
                    lastStableOffset: 2n,
                    logStartOffset: 0n,
                    abortedTransactions: [],
                    preferredReadReplica: -1,
                    records: BATCH,
                  },
                ],
              },
            ],
          },
    );
    await harness.outcome(harness.client.connect());
    const fetcher = new Fetcher(harness.client.cluster, {}, { records: () => {}, failed: () => {} });
    fetcher.add('t', 0, 0);
    await harness.run(1_000);
    fetcher.stop();
    expect(log).toEqual([`t/0: 2 records, ${BATCH.byteLength} bytes`]);
  });

  it('is notified of acquired records and acknowledgement results', async () => {
    start({
      recordsAcquired: (group, topic, partition, records) => log.push(`${group} ${topic}/${partition} got ${records}`),
      recordsAcknowledged: (group, topic, partition, records, error) =>
        log.push(`${group} ${topic}/${partition} acknowledged ${records} ${error?.code}`),
    });
    const fine = { throttleTimeMs: 0, errorCode: 0, errorMessage: null };
    const partitionIndex = 0;
    harness.broker().on(ShareGroupHeartbeat, ({ memberEpoch }) => ({
      ...fine,
      memberId: null,
      memberEpoch: memberEpoch === -1 ? -1 : 1,
      heartbeatIntervalMs: 5_000,
      assignment: { topicPartitions: [{ topicId: TOPIC_ID, partitions: [0] }] },
    }));
    const currentLeader = { leaderId: -1, leaderEpoch: -1 };
    let time = 0;
    harness.broker().on(ShareFetch, () => {
      if (time++ > 0) return 'silence';
      const acquiredRecords = [{ firstOffset: 0n, lastOffset: 1n, deliveryCount: 1 }];
      const result = { errorCode: 0, acknowledgeErrorCode: 0, currentLeader, records: BATCH, acquiredRecords };
      const responses = [{ topicId: TOPIC_ID, partitions: [{ partitionIndex, ...result }] }];
      return { ...fine, acquisitionLockTimeoutMs: 30_000, responses, nodeEndpoints: [] };
    });
    harness.broker().on(ShareAcknowledge, () => ({
      ...fine,
      acquisitionLockTimeoutMs: 30_000,
      responses: [{ topicId: TOPIC_ID, partitions: [{ partitionIndex, errorCode: 0, currentLeader }] }],
      nodeEndpoints: [],
    }));
    const consumer = harness.client.shareConsumer({ groupId: 'g', requestTimeoutMs: 1_000 });
    consumer.subscribe(['t']);
    expect(await harness.outcome(consumer.poll(5_000))).toHaveLength(2);
    await harness.outcome(consumer.commit());
    expect(log).toEqual(['g t/0 got 2', 'g t/0 acknowledged 2 undefined']);
  });
});
