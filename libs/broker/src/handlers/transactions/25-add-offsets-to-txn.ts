import { ApiError, asError } from '@trunkline/kernel';
import { transactionPartitions } from '@trunkline/broker-coordinator';
import { OFFSETS_TOPIC, type MetadataManager, type TopicAutoCreation } from '@trunkline/broker-metadata';
import { AddOffsetsToTxn, partitionOfGroup } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';
import { transactionErrorCode } from './fenced-error.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly autoTopics: TopicAutoCreation;
  readonly transactions: TransactionCoordinator;
}

const FENCED_SINCE = 2;

/** AddOffsetsToTxn (25), v0 to v4: adds the group's partition of `__consumer_offsets` to a transaction. */
export const addOffsetsToTxn = handler<typeof AddOffsetsToTxn, Dependencies>({
  api: AddOffsetsToTxn,
  async handle({ transactionalId, producerId, producerEpoch, groupId }, components, { connectionId }) {
    const index = partitionOfGroup(groupId, await offsetsPartitionCount(components));
    const partitions = transactionPartitions([[OFFSETS_TOPIC, [index]]]);
    const request = { kind: 'add', producerId, producerEpoch, partitions, verifyOnly: false } as const;
    await components.transactions.submitFenced(transactionalId, request, connectionId);
    return { throttleTimeMs: 0, errorCode: 0 };
  },
  failed: (_request, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    errorCode: transactionErrorCode(error, apiVersion, FENCED_SINCE),
  }),
});

/** A producer looks for the group's coordinator only after this request, so the topic may not exist yet. */
async function offsetsPartitionCount({ metadata, autoTopics }: Dependencies): Promise<number> {
  await autoTopics.createOffsetsTopic().catch((reason: unknown) => {
    throw new ApiError('COORDINATOR_NOT_AVAILABLE', asError(reason).message, { cause: reason });
  });
  const topic = metadata.image.topics.byName(OFFSETS_TOPIC);
  if (topic === undefined) throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS', `${OFFSETS_TOPIC} does not exist yet`);
  return topic.partitions.length;
}
