import { ApiError } from '@trunkline/kernel';
import { InitProducerId } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { handler } from '../../server/handler.js';
import type { ProducerIds } from '../../transactions/producer-ids.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';
import { transactionErrorCode } from '../transactions/fenced-error.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly producerIds: ProducerIds;
  readonly transactions: TransactionCoordinator;
}

const NONE = -1;
const FENCED_SINCE = 4;

/**
 * InitProducerId (22), v0 to v5: assigns an id and an epoch to an idempotent or transactional producer.
 *
 * Without a transactional id, the producer always gets a new id with epoch 0, whatever id it had. With one, it gets the
 * next epoch, which fences earlier instances; their open transaction is aborted first. A producer that sends its id and
 * epoch (v3+, KIP-360) gets a new epoch only if it has not been fenced. As in Kafka, v6 (KIP-939) is not advertised.
 */
export const initProducerId = handler<typeof InitProducerId, Dependencies>({
  api: InitProducerId,
  advertised: [0, 5],
  async handle({ transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch }, components) {
    if ((producerId === -1n) !== (producerEpoch === NONE)) {
      throw new ApiError('INVALID_REQUEST', 'producer id and producer epoch must be set together');
    }
    if (transactionalId === null) {
      return { throttleTimeMs: 0, errorCode: 0, producerId: await components.producerIds.next(), producerEpoch: 0 };
    }
    validate(transactionalId, timeoutMs, components.config);
    const expected = producerEpoch === NONE ? undefined : { producerId, producerEpoch };
    const next = await components.transactions.submit(transactionalId, { kind: 'init', timeoutMs, expected });
    return { throttleTimeMs: 0, errorCode: 0, producerId: next.producerId, producerEpoch: next.producerEpoch };
  },
  failed: (_request, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    errorCode: transactionErrorCode(error, apiVersion, FENCED_SINCE),
    producerEpoch: NONE,
  }),
});

function validate(transactionalId: string, timeoutMs: number, config: BrokerConfig): void {
  if (transactionalId === '') throw new ApiError('INVALID_REQUEST', 'the transactional id is empty');
  const timeoutMsMax = config.integer('transaction.max.timeout.ms');
  if (timeoutMs <= 0 || timeoutMs > timeoutMsMax) {
    const allowed = `the transaction timeout must be 1 to ${timeoutMsMax} ms`;
    throw new ApiError('INVALID_TRANSACTION_TIMEOUT', `${allowed}, got ${timeoutMs}`);
  }
}
