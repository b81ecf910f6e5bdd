import { type StoredTransaction, TRANSACTION_STATES } from '@trunkline/broker-coordinator';
import type { Clock } from '@trunkline/kernel';
import { ListTransactions, type ListTransactionsRequest, errorCode } from '@trunkline/kafka-protocol';
import { NamePattern } from '../../core/name-pattern.js';
import { handler } from '../../server/handler.js';
import type { TransactionCoordinator } from '../../transactions/transaction-coordinator.js';

interface Dependencies {
  readonly clock: Clock;
  readonly transactions: TransactionCoordinator;
}

/** Kafka has two more states, which are never stored. They are valid filters that match nothing. */
const KNOWN_STATES: ReadonlySet<string> = new Set([...TRANSACTION_STATES, 'Dead', 'PrepareEpochFence']);

interface Listed {
  readonly transactionalId: string;
  readonly producerId: bigint;
  readonly transactionState: string;
}

/**
 * ListTransactions (66), v0 to v2: the transactional ids that this node coordinates, filtered by state, producer id,
 * age (v1+) and a pattern that must match the whole id (v2+, KIP-1152). An empty filter matches everything.
 */
export const listTransactions = handler<typeof ListTransactions, Dependencies>({
  api: ListTransactions,
  async handle(request, { transactions, clock }) {
    const source = request.transactionalIdPattern ?? '';
    const pattern = source === '' ? undefined : await NamePattern.compile(source);
    const isWanted = filterOf(request, clock.nowMs());
    const listed: Listed[] = [];
    for (const [transactionalId, stored] of transactions.list()) {
      if (isWanted(stored))
        listed.push({ transactionalId, producerId: stored.producerId, transactionState: stored.state });
    }
    return {
      throttleTimeMs: 0,
      errorCode: 0,
      unknownStateFilters: [...new Set(request.stateFilters)].filter((state) => !KNOWN_STATES.has(state)),
      transactionStates: (await pattern?.filter(listed, ({ transactionalId }) => transactionalId, clock)) ?? listed,
    };
  },
  failed: (_request, error) => ({
    throttleTimeMs: 0,
    errorCode: errorCode(error.code),
    unknownStateFilters: [],
    transactionStates: [],
  }),
});

function filterOf(request: ListTransactionsRequest, nowMs: number): (stored: StoredTransaction) => boolean {
  const states = new Set(request.stateFilters);
  const producerIds = new Set(request.producerIdFilters);
  const durationMs = Number(request.durationFilter);
  return ({ state, producerId, startedMs }) =>
    (states.size === 0 || states.has(state)) &&
    (producerIds.size === 0 || producerIds.has(producerId)) &&
    (durationMs < 0 || nowMs - startedMs > durationMs);
}
