import { afterEach, describe, expect, it } from '@jest/globals';
import { AddOffsetsToTxn, InitProducerId, TxnOffsetCommit } from '@trunkline/kafka-protocol';
import { HostileHarness, NO_LEAKS } from '../../test/hostile-harness.js';
import type { GroupMetadata } from '../group/group-member.js';
import type { TransactionGroup } from './transaction-offsets.js';

const OK = { throttleTimeMs: 0, errorCode: 0 };
let harness: HostileHarness;

afterEach(async () => {
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

/** Returns the TxnOffsetCommit request that a producer sends for this group. */
async function requestFor(group: TransactionGroup): Promise<unknown> {
  harness = new HostileHarness();
  harness.broker().on(InitProducerId, () => ({ ...OK, producerId: 1n, producerEpoch: 0 }));
  harness.broker().on(AddOffsetsToTxn, () => OK);
  harness.broker().on(TxnOffsetCommit, () => ({ throttleTimeMs: 0, topics: [] }));
  const producer = harness.client.producer({ transactionalId: 'x', deliveryTimeoutMs: 500 });
  await producer.initTransactions();
  producer.beginTransaction();
  await producer.sendOffsetsToTransaction([{ topic: 't', partition: 0, offset: 1 }], group);
  return harness.heard.find(({ api }) => api === 'TxnOffsetCommit')?.body;
}

describe('sendOffsetsToTransaction', () => {
  const sent = { groupId: 'g', memberId: 'm', generationId: 7, groupInstanceId: 'i' };

  it("sends the generation and instance ID of a consumer's groupMetadata", async () => {
    const metadata: GroupMetadata = { groupId: 'g', memberId: 'm', generation: 7, instanceId: 'i' };
    expect(await requestFor(metadata)).toMatchObject(sent);
  });

  it("accepts the member's identity under Kafka's field names", async () => {
    expect(await requestFor(sent)).toMatchObject(sent);
  });
});
