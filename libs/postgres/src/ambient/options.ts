import type { InboxOptions } from '../inbox.js';
import type { OutboxOptions } from '../outbox-core.js';
import type { Sql } from '../sql.js';

/** Options for {@link postgresOutbox}. For `prismaOutbox` and `typeOrmOutbox`, all are optional. */
export interface PostgresOutboxOptions<S extends Sql = Sql> extends Pick<
  OutboxOptions,
  'table' | 'pollMs' | 'batchSize'
> {
  /**
   * Returns the transaction that is open in the caller's async context, or undefined. Once that transaction has failed, it
   * must return one whose queries reject, or a send that is still running would be delivered. It is called often.
   */
  readonly current: () => S | undefined;
  /** Runs `run` in a new transaction, which `current` returns meanwhile. `run` needs no argument. */
  readonly transaction: <T>(run: (sql?: unknown) => Promise<T>) => Promise<T>;
  /** The `table` and `retentionMs` of the inbox. Default: those of `PostgresInbox`. */
  readonly inbox?: Pick<InboxOptions<S>, 'table' | 'retentionMs'>;
}
