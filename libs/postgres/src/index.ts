export { type InboxOptions, PostgresInbox } from './inbox.js';
export { type OutboxJob, type OutboxJobOptions, type OutboxOptions, PostgresOutbox } from './outbox.js';
export { type PgClient, type PgPool, handleConnectionErrors, pgTransactions } from './pg.js';
export type { Sql, Transaction } from './sql.js';
