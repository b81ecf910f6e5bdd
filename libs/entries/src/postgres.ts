export {
  handleConnectionErrors,
  type InboxOptions,
  type OutboxJob,
  type OutboxJobOptions,
  type OutboxOptions,
  type PgClient,
  type PgPool,
  pgTransactions,
  PostgresInbox,
  PostgresOutbox,
  type Sql,
  type Transaction,
} from '@trunkline/postgres';
