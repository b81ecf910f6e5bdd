import type { ApiError } from '@trunkline/kernel';
import { DescribeTransactions, type DescribeTransactionsResponse, errorCode } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import { partitionError } from '../../core/partition-error.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';
import { ResponseBudget, totalBytes } from '../response-budget.js';

interface Dependencies {
  readonly transactions: TransactionCoordinator;
}

type Described = DescribeTransactionsResponse['transactionStates'][number];

/** DescribeTransactions (65), v0: the state, producer and partitions of transactional ids, each with its own error. */
export const describeTransactions = handler<typeof DescribeTransactions, Dependencies>({
  api: DescribeTransactions,
  handle({ transactionalIds }, components) {
    const budget = new ResponseBudget();
    const transactionStates = transactionalIds.map((id) => {
      try {
        return budget.take(id, () => describe(id, components), bytesOf);
      } catch (reason) {
        return errorResult(id, partitionError(reason));
      }
    });
    return { throttleTimeMs: 0, transactionStates };
  },
  failed: ({ transactionalIds }, error) => ({
    throttleTimeMs: 0,
    transactionStates: transactionalIds.map((id) => errorResult(id, error)),
  }),
});

function describe(transactionalId: string, { transactions }: Dependencies): Described {
  const { state, timeoutMs, startedMs, producerId, producerEpoch, partitions } = transactions.describe(transactionalId);
  return {
    errorCode: 0,
    transactionalId,
    transactionState: state,
    transactionTimeoutMs: timeoutMs,
    transactionStartTimeMs: BigInt(Math.floor(startedMs)),
    producerId,
    producerEpoch,
    topics: [...partitions].map(([topic, indexes]) => ({ topic, partitions: [...indexes] })),
  };
}

function bytesOf({ topics }: Described): number {
  return totalBytes(topics, ({ topic, partitions }) => 64 + topic.length + 8 * partitions.length);
}

function errorResult(transactionalId: string, error: ApiError): Described {
  return {
    errorCode: errorCode(error.code),
    transactionalId,
    transactionState: '',
    transactionTimeoutMs: 0,
    transactionStartTimeMs: 0n,
    producerId: 0n,
    producerEpoch: 0,
    topics: [],
  };
}
