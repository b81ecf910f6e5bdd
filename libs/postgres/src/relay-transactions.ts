import type { Logger } from '@trunkline/kernel';
import { readCommitted } from './read-committed.js';
import type { Transaction } from './sql.js';

/**
 * The outbox's own transactions. Above READ COMMITTED, a relay would see, and send again, the rows that another one has
 * just sent. Setting the level costs a statement, so that starts only when a poll has reported a higher one.
 */
export class RelayTransactions {
  #lowered: Transaction | undefined;

  constructor(
    private readonly transaction: Transaction,
    private readonly logger: Logger,
  ) {}

  readonly run: Transaction = (run) => (this.#lowered ?? this.transaction)(run);

  get areLowered(): boolean {
    return this.#lowered !== undefined;
  }

  /** Makes the later transactions set their isolation level. */
  lower(): void {
    this.#lowered ??= readCommitted(this.transaction, () =>
      this.logger.warn(
        'the outbox cannot lower its isolation level, because transaction(run) runs a query first; ' +
          'several relays may send a message twice, so start those transactions as READ COMMITTED',
      ),
    );
  }
}
