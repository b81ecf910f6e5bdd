import type { PostgresOutboxOptions } from '../ambient/options.js';
import type { PostgresOutboxConfig } from '../ambient/postgres-outbox.js';
import { clientTrackers } from './client-trackers.js';
import { checkClient, trackedOutbox } from './tracked-outbox.js';

interface PrismaTransaction {
  $queryRawUnsafe(text: string, ...parameters: unknown[]): Promise<unknown>;
}

interface PrismaClient {
  $transaction<T>(run: (tx: PrismaTransaction) => Promise<T>, options: typeof LIMITS): Promise<T>;
}

/**
 * With Prisma's default `maxWait`, a busy pool would count as an outage. With its default `timeout`, the relay's
 * transaction could expire during a slow batch, which would then be sent again and again.
 */
const LIMITS = { maxWait: 60_000, timeout: 86_400_000 };

/** The clients of `$extends` and of transactions inherit from this one. If Prisma renames it, `prisma` is still tracked. */
const originalOf = (prisma: object): object => (Reflect.get(prisma, '_originalClient') as object | undefined) ?? prisma;

const trackerOf = clientTrackers<PrismaTransaction>({
  method: '$transaction',
  clientOf: originalOf,
  sqlOf: (tx) => ({ tx, query: (text, parameters) => tx.$queryRawUnsafe(text, ...parameters) }),
});

/**
 * Creates the `outbox` option for a Prisma client on PostgreSQL. Inside `prisma.$transaction(async (tx) => …)`,
 * `bus.publish` and `bus.enqueue` then send if and only if it commits. A send that begins after its transaction has failed
 * is rejected, as is one in another client's transaction. The callback of `inbox.once` receives `{ tx }`.
 *
 * The options are those of `postgresOutbox`, and all are optional. The default tables are `trunkline.outbox` and
 * `trunkline.inbox`, because Prisma Migrate drops unknown tables from its own schema.
 *
 * @throws {TrunklineError} `MISUSE` for an invalid client or option.
 * @example
 * useFactory: (prisma: PrismaService) => ({ service: 'shop', engine, outbox: prismaOutbox(prisma) }),
 */
export function prismaOutbox(prisma: PrismaClient, options: Partial<PostgresOutboxOptions> = {}): PostgresOutboxConfig {
  checkClient(
    'prismaOutbox',
    'a PrismaClient',
    prisma,
    ['$transaction'],
    '; for Prisma 8, see node_modules/trunkline/docs/reference/sql-libraries.md#prisma-8',
  );
  return trackedOutbox('prismaOutbox', trackerOf(originalOf(prisma)), {
    ...options,
    current: options.current ?? (() => undefined),
    transaction: options.transaction ?? ((run) => prisma.$transaction(run, LIMITS)),
    table: options.table ?? 'trunkline.outbox',
    inbox: { ...options.inbox, table: options.inbox?.table ?? 'trunkline.inbox' },
  });
}
