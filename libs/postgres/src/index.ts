export { prismaOutbox } from './adapters/prisma.js';
export { typeOrmOutbox } from './adapters/typeorm.js';
export type { PostgresOutboxOptions } from './ambient/options.js';
export { type PostgresOutboxConfig, postgresOutbox } from './ambient/postgres-outbox.js';
export { type InboxOptions, PostgresInbox } from './inbox.js';
export type { OutboxOptions } from './outbox-core.js';
export { type OutboxJob, type OutboxJobOptions, PostgresOutbox } from './outbox.js';
export { type PgClient, type PgPool, handleConnectionErrors, pgTransactions } from './pg.js';
export type { Sql, Transaction } from './sql.js';
