// A recipe of docs/postgres.md. test/package/sql-libraries.slow.spec.ts runs it.
import { ClsPluginTransactional, Propagation, TransactionHost, Transactional } from '@nestjs-cls/transactional';
import { TransactionalAdapterPrisma } from '@nestjs-cls/transactional-adapter-prisma';
import { PrismaPg } from '@prisma/adapter-pg';
import { ClsModule } from 'nestjs-cls';
import { TrunklineModule, type TrunklineModuleOptions } from 'trunkline';
import { postgresOutbox, prismaOutbox } from 'trunkline/postgres';
import { type Prisma, PrismaClient } from './generated/client.js';

const ofPrisma = (tx: Prisma.TransactionClient) => ({
  query: (text: string, parameters: unknown[]) => tx.$queryRawUnsafe(text, ...parameters),
});

const transactionHost = () => TransactionHost.getInstance<TransactionalAdapterPrisma<PrismaClient>>();

export function open(connectionString: string, engine: TrunklineModuleOptions['engine'], usesFunctions = false) {
  // The tests' own transactions would exceed Prisma's default limits on a busy machine.
  const transactionOptions = { maxWait: 60_000, timeout: 60_000 };
  const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString }), transactionOptions });
  const providers = [{ provide: PrismaClient, useValue: prisma }];
  const plugin = new ClsPluginTransactional({
    imports: [{ module: class DatabaseModule {}, global: true, providers, exports: providers }],
    adapter: new TransactionalAdapterPrisma<PrismaClient>({
      prismaInjectionToken: PrismaClient,
      sqlFlavor: 'postgresql',
    }),
  });
  const withAdapter = (prisma: PrismaClient, host: TransactionHost<TransactionalAdapterPrisma<PrismaClient>>) => ({
    outbox: prismaOutbox(prisma, {
      transaction: (run) =>
        host.withTransaction(Propagation.RequiresNew, { maxWait: 60_000, timeout: 86_400_000 }, run),
    }),
  });
  const withFunctions: typeof withAdapter = (_, host) => ({
    outbox: postgresOutbox({
      current: () => (host.isTransactionActive() ? ofPrisma(host.tx) : undefined),
      transaction: (run) =>
        host.withTransaction(Propagation.RequiresNew, { maxWait: 60_000, timeout: 86_400_000 }, run),
      table: 'trunkline.outbox',
      inbox: { table: 'trunkline.inbox' },
    }),
  });
  const trunkline = TrunklineModule.forRootAsync({
    inject: [PrismaClient, TransactionHost],
    useFactory: (...injected: Parameters<typeof withAdapter>) => ({
      service: 'shop',
      engine,
      globalEnhancers: false,
      ...(usesFunctions ? withFunctions : withAdapter)(...injected),
    }),
  });
  return {
    imports: [ClsModule.forRoot({ plugins: [plugin] }), trunkline],
    Transactional,
    savepoint: (run: () => Promise<void>) => transactionHost().withTransaction(Propagation.Nested, run),
    write: (text: string) => transactionHost().tx.entry.create({ data: { text } }),
    close: () => prisma.$disconnect(),
  };
}
