// TypeORM and Prisma under nestjs-cls, for the role outbox.mjs. The last release runs this file too.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { ClsPluginTransactional, Propagation, TransactionHost } from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { NestFactory } from '@nestjs/core';
import { postgresOutbox, prismaOutbox, typeOrmOutbox } from '@trunkline/postgres';
import { ClsModule } from 'nestjs-cls';
import { DataSource } from 'typeorm';

const CLIENT = 'client';

async function hostOf(client, adapter) {
  const providers = [{ provide: CLIENT, useValue: client }];
  const imports = [{ module: class DatabaseModule {}, providers, exports: providers }];
  const root = {
    module: class AppModule {},
    imports: [ClsModule.forRoot({ plugins: [new ClsPluginTransactional({ imports, adapter })] })],
  };
  return (await NestFactory.createApplicationContext(root, { logger: false })).get(TransactionHost);
}

/** `query` runs in the open transaction, if any. `option` and `adapter` create the two forms of the `outbox` option. */
export const ORMS = {
  async TypeORM({ url, Client }) {
    const db = await new DataSource({ type: 'postgres', url, extra: { Client } }).initialize();
    const host = await hostOf(db, new TransactionalAdapterTypeOrm({ dataSourceToken: CLIENT }));
    const functions = {
      current: () => (host.tx.queryRunner?.isTransactionActive ? host.tx : undefined),
      transaction: (run) => host.withTransaction(Propagation.RequiresNew, run),
    };
    return {
      db,
      host,
      query: (text, parameters) => host.tx.query(text, parameters),
      option: () => postgresOutbox(functions),
      adapter: () => typeOrmOutbox(db),
    };
  },

  async Prisma({ url, prismaFolder }) {
    const load = createRequire(join(prismaFolder, 'package.json'));
    const [{ PrismaClient }, { PrismaPg }] = [load('@prisma/client'), load('@prisma/adapter-pg')];
    const { TransactionalAdapterPrisma } = load('@nestjs-cls/transactional-adapter-prisma');
    const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) });
    const host = await hostOf(db, new TransactionalAdapterPrisma({ prismaInjectionToken: CLIENT }));
    return {
      db,
      host,
      query: (text, parameters = []) => host.tx.$queryRawUnsafe(text, ...parameters),
      adapter: () => prismaOutbox(db),
    };
  },
};
