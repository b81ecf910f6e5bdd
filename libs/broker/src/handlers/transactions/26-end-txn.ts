import { EndTxn } from '@trunkline/kafka-protocol';
import { handler } from '../../server/handler.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';
import { transactionErrorCode } from './fenced-error.js';

interface Dependencies {
  readonly transactions: TransactionCoordinator;
}

const FENCED_SINCE = 2;
/** From this version on, every transaction ends with a new epoch (KIP-890). */
const BUMPS_EPOCH_SINCE = 5;

/**
 * EndTxn (26), v0 to v5: commits or aborts a transaction.
 *
 * The response is sent when the decision is in the transaction log; the markers follow. Any connection may end a
 * transaction in any version, whichever version opened it: Flink commits those of a previous process this way.
 */
export const endTxn = handler<typeof EndTxn, Dependencies>({
  api: EndTxn,
  async handle(
    { transactionalId, producerId, producerEpoch, committed },
    { transactions },
    { apiVersion, connectionId },
  ) {
    const bumpsEpoch = apiVersion >= BUMPS_EPOCH_SINCE;
    const request = { kind: 'end', producerId, producerEpoch, commit: committed, bumpsEpoch } as const;
    const next = await (bumpsEpoch
      ? transactions.submit(transactionalId, request)
      : transactions.submitFenced(transactionalId, request, connectionId));
    return { throttleTimeMs: 0, errorCode: 0, producerId: next.producerId, producerEpoch: next.producerEpoch };
  },
  failed: (_request, error, { apiVersion }) => ({
    throttleTimeMs: 0,
    errorCode: transactionErrorCode(error, apiVersion, FENCED_SINCE),
  }),
});
