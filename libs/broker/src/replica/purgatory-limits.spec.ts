import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { Fetch, Produce, errorName } from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { type TestBroker, startTestBroker } from '@trunkline/test-support';
import { DelayedRequest } from './purgatory.js';

class Filler extends DelayedRequest {
  expire(): void {}
  abandon(): void {}
  stop(): void {}
}

let broker: TestBroker;
beforeAll(async () => {
  broker = await startTestBroker();
  const configs = { partitionCount: 1, replicationFactor: -1, assignments: [], configs: [] };
  await broker.broker.components.metadata.submit((controller) => controller.createTopics([{ name: 't', ...configs }]));
});
afterAll(() => broker.stop());

const records = buildBatch([{ value: utf8('x') }], { crc32c });
const produce = async () => {
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }];
  const response = await broker.send(Produce, 9, { transactionalId: null, acks: -1, timeoutMs: 1000, topicData });
  const [{ errorCode, baseOffset }] = response.responses[0]!.partitionResponses as [
    (typeof response.responses)[0]['partitionResponses'][0],
  ];
  return [errorName(errorCode), baseOffset];
};
const fetch = async () => {
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }];
  const topics = [{ topic: 't', partitions }];
  const response = await broker.send(Fetch, 12, { maxWaitMs: 600_000, minBytes: 1, topics, forgottenTopicsData: [] });
  return response.responses[0]!.partitions[0]!.records!.byteLength;
};

describe('when the purgatory is full', () => {
  it('a fetch returns immediately, and a produce is rejected before it is appended', async () => {
    const { delayed } = broker.broker.components;
    const closer = new AbortController();
    for (let left = delayed.limits.waitingMax; left > 0; left--) {
      delayed.enter(new Filler(), 600_000, { connectionId: -1 - (left % 100), closed: closer.signal });
    }
    expect(delayed.waiting).toBe(delayed.limits.waitingMax);
    expect(await fetch()).toBe(0);
    expect(await produce()).toEqual(['REQUEST_TIMED_OUT', -1n]);
    closer.abort();
    expect(delayed.waiting).toBe(0);
    expect(await produce()).toEqual(['NONE', 0n]);
    expect(await fetch()).toBe(records.byteLength);
  });
});
