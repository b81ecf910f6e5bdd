import { transactionPartitions } from '@trunkline/broker-coordinator';
import type { MetadataManager } from '@trunkline/broker-metadata';
import {
  AddPartitionsToTxn,
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse,
  errorCode,
} from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { partitionError } from '../../core/partition-error.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';
import { transactionErrorCode } from './fenced-error.js';

interface Dependencies {
  readonly metadata: MetadataManager;
  readonly transactions: TransactionCoordinator;
}

const FENCED_SINCE = 2;
/** From this version on, the request comes from a broker and names several transactions (KIP-890). */
const BATCH_SINCE = 4;

type Transaction = AddPartitionsToTxnRequest['transactions'][number];
type TopicResults = NonNullable<AddPartitionsToTxnResponse['resultsByTopicV3AndBelow']>;

/**
 * AddPartitionsToTxn (24), v0 to v5: adds partitions to a transaction, and opens it if necessary.
 *
 * All partitions are added or none: an unknown one gets UNKNOWN_TOPIC_OR_PARTITION, and the others then get
 * OPERATION_NOT_ATTEMPTED. With `verifyOnly` (v4+), a partition outside the transaction gets TRANSACTION_ABORTABLE.
 * Results are in the order of the request's transactions, on which the verifier relies.
 */
export const addPartitionsToTxn = handler<typeof AddPartitionsToTxn, Dependencies>({
  api: AddPartitionsToTxn,
  async handle(request, components, context) {
    const { apiVersion } = context;
    if (apiVersion < BATCH_SINCE)
      return { throttleTimeMs: 0, resultsByTopicV3AndBelow: await add(single(request), components, context) };
    const results = request.transactions.map(async (transaction) => ({
      transactionalId: transaction.transactionalId,
      topicResults: await add(transaction, components, context),
    }));
    return { throttleTimeMs: 0, errorCode: 0, resultsByTransaction: await Promise.all(results) };
  },
  failed(request, error, { apiVersion }) {
    const code = errorCode(error.code);
    if (apiVersion >= BATCH_SINCE) return { throttleTimeMs: 0, errorCode: code, resultsByTransaction: [] };
    return { throttleTimeMs: 0, resultsByTopicV3AndBelow: resultsOf(single(request), () => code) };
  },
});

function single(request: AddPartitionsToTxnRequest): Transaction {
  return {
    transactionalId: request.v3AndBelowTransactionalId,
    producerId: request.v3AndBelowProducerId,
    producerEpoch: request.v3AndBelowProducerEpoch,
    verifyOnly: false,
    topics: request.v3AndBelowTopics,
  };
}

async function add(
  transaction: Transaction,
  { metadata, transactions }: Dependencies,
  { apiVersion, connectionId }: RequestContext,
): Promise<TopicResults> {
  const { transactionalId, producerId, producerEpoch, verifyOnly } = transaction;
  const exists = (topic: string, index: number): boolean =>
    metadata.image.topics.byName(topic)?.partitions[index] !== undefined;
  if (!transaction.topics.every(({ name, partitions: indexes }) => indexes.every((index) => exists(name, index)))) {
    return resultsOf(transaction, (...at) =>
      errorCode(exists(...at) ? 'OPERATION_NOT_ATTEMPTED' : 'UNKNOWN_TOPIC_OR_PARTITION'),
    );
  }
  try {
    const partitions = transactionPartitions(transaction.topics.map((one) => [one.name, one.partitions]));
    const request = { kind: 'add', producerId, producerEpoch, partitions, verifyOnly } as const;
    const { partitions: held } = await (apiVersion < BATCH_SINCE
      ? transactions.submitFenced(transactionalId, request, connectionId)
      : transactions.submit(transactionalId, request));
    return resultsOf(transaction, (topic, index) =>
      held.get(topic)?.has(index) === true ? 0 : errorCode('TRANSACTION_ABORTABLE'),
    );
  } catch (reason) {
    const code = transactionErrorCode(partitionError(reason), apiVersion, FENCED_SINCE);
    return resultsOf(transaction, () => code);
  }
}

function resultsOf({ topics }: Transaction, codeOf: (topic: string, index: number) => number): TopicResults {
  return topics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((index) => ({ partitionIndex: index, partitionErrorCode: codeOf(name, index) })),
  }));
}
