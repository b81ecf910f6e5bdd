import type { PostgresOutboxOptions } from '../ambient/options.js';
import type { PostgresOutboxConfig } from '../ambient/postgres-outbox.js';
import type { Sql } from '../sql.js';
import { checkClient, trackedOutbox } from './tracked-outbox.js';
import { TransactionTracker } from './transaction-tracker.js';

interface DataSource {
  readonly manager: Sql;
  createEntityManager(...args: never[]): Sql;
  transaction<T>(run: (manager: Sql) => Promise<T>): Promise<T>;
}

const trackers = new WeakMap<DataSource, TransactionTracker<Sql>>();

/**
 * Creates the `outbox` option for a TypeORM data source on PostgreSQL. Inside `dataSource.transaction` or
 * `manager.transaction`, `bus.publish` and `bus.enqueue` then send if and only if it commits. A send that begins after its
 * transaction has failed is rejected. The callback of `inbox.once` receives the transaction's `EntityManager`.
 *
 * The options are those of `postgresOutbox`, and all are optional.
 *
 * @throws {TrunklineError} `MISUSE` for an invalid data source or option.
 * @example
 * useFactory: (dataSource: DataSource) => ({ service: 'shop', engine, outbox: typeOrmOutbox(dataSource) }),
 */
export function typeOrmOutbox(
  dataSource: DataSource,
  options: Partial<PostgresOutboxOptions> = {},
): PostgresOutboxConfig {
  checkClient('typeOrmOutbox', 'a DataSource', dataSource, ['createEntityManager', 'transaction']);
  return trackedOutbox('typeOrmOutbox', trackerOf(dataSource), {
    ...options,
    current: options.current ?? (() => undefined),
    transaction: options.transaction ?? ((run) => dataSource.transaction(run)),
  });
}

function trackerOf(dataSource: DataSource): TransactionTracker<Sql> {
  const known = trackers.get(dataSource);
  if (known !== undefined) return known;
  const tracker = new TransactionTracker<Sql>((manager) => manager);
  // `dataSource.transaction` and the repositories use this manager.
  tracker.wrap(dataSource.manager, 'transaction');
  // Each connection gets a manager of its own, which also opens the savepoints of its transaction.
  const create = dataSource.createEntityManager.bind(dataSource);
  dataSource.createEntityManager = (...args) => {
    const manager = create(...args);
    tracker.wrap(manager, 'transaction');
    return manager;
  };
  trackers.set(dataSource, tracker);
  return tracker;
}
