import { afterEach, expect, it } from '@jest/globals';
import { AddOffsetsToTxn, EndTxn, FindCoordinator, InitProducerId, TxnOffsetCommit } from '@trunkline/kafka-protocol';
import { OK, ScriptedHarness } from '../../test/scripted-harness.js';
import { Producer } from './producer.js';

const harness = new ScriptedHarness();

afterEach(() => harness.end());

it('a version 1 producer leaves the epoch in which an EndTxn got no response', async () => {
  const cluster = harness.start();
  const broker = harness.broker(1);
  const { nodeId, host, port } = broker;
  const endedEpochs: number[] = [];
  let epoch = 0;
  broker
    .on(FindCoordinator, ({ coordinatorKeys }) => ({
      throttleTimeMs: 0,
      coordinators: coordinatorKeys.map((key) => ({ key, nodeId, host, port, errorCode: 0, errorMessage: null })),
    }))
    .on(InitProducerId, () => ({ ...OK, producerId: 7n, producerEpoch: epoch++ }))
    .on(AddOffsetsToTxn, () => OK)
    .on(TxnOffsetCommit, () => ({ throttleTimeMs: 0, topics: [] }))
    .on(EndTxn, ({ producerEpoch }) => (endedEpochs.push(producerEpoch) === 2 ? 'hang up' : OK));
  const producer = new Producer(cluster, { transactionalId: 'tx' });
  await harness.within(1_000, producer.initTransactions());
  const offsets = [{ topic: 'mail', partition: 0, offset: 1 }];
  for (let count = 0; count < 4; count++)
    await harness.within(
      1_000,
      producer.transaction(() => producer.sendOffsetsToTransaction(offsets, 'g')),
    );
  expect(endedEpochs).toEqual([0, 0, 0, 1, 1]);
  await producer.close();
});
