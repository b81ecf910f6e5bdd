import { ApiError } from '@trunkline/kernel';
import { errorCode, InitProducerId, type InitProducerIdRequest } from '@trunkline/protocol';
import type { BrokerComponents } from '../../components.js';
import { handler } from '../../server/handler.js';

const NONE = -1;

/**
 * InitProducerId (22), v0 to v5: assigns an id to an idempotent producer.
 *
 * Without a transactional id, the producer always gets a new id with epoch 0, whatever id it had (KIP-360). Setting
 * only one of id and epoch (v3+) gets INVALID_REQUEST.
 *
 * Transactions are not supported. A request with a transactional id is validated as in Kafka (INVALID_REQUEST for an
 * empty id, INVALID_TRANSACTION_TIMEOUT for a timeout outside 1 to `transaction.max.timeout.ms`), and then gets
 * COORDINATOR_NOT_AVAILABLE, like a Kafka cluster without a reachable coordinator. As in Kafka, v6 (KIP-939) is not
 * advertised.
 */
export const initProducerId = handler({
  api: InitProducerId,
  advertised: [0, 5],
  async handle(request, components) {
    validate(request, components);
    return { throttleTimeMs: 0, errorCode: 0, producerId: await components.producerIds.next(), producerEpoch: 0 };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code), producerEpoch: NONE }),
});

function validate(request: InitProducerIdRequest, { config }: BrokerComponents): void {
  const { transactionalId, transactionTimeoutMs, producerId, producerEpoch } = request;
  if ((producerId === -1n) !== (producerEpoch === NONE)) {
    throw new ApiError('INVALID_REQUEST', 'producer id and producer epoch must be set together');
  }
  if (transactionalId === null) return;
  if (transactionalId === '') throw new ApiError('INVALID_REQUEST', 'the transactional id is empty');
  const timeoutMsMax = config.integer('transaction.max.timeout.ms');
  if (transactionTimeoutMs <= 0 || transactionTimeoutMs > timeoutMsMax) {
    const allowed = `the transaction timeout must be 1 to ${timeoutMsMax} ms`;
    throw new ApiError('INVALID_TRANSACTION_TIMEOUT', `${allowed}, got ${transactionTimeoutMs}`);
  }
  throw new ApiError('COORDINATOR_NOT_AVAILABLE', 'this broker does not support transactions');
}
