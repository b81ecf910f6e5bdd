// A recipe of docs/postgres.md. test/integration/engines/transaction-recipes.slow.spec.ts runs it.
import { ClsPluginTransactional, Propagation, TransactionHost, Transactional } from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { ClsModule } from 'nestjs-cls';
import { TrunklineModule, type TrunklineModuleOptions } from 'trunkline';
import { postgresOutbox } from 'trunkline/postgres';
import { DataSource, EntitySchema } from 'typeorm';

const Entry = new EntitySchema<{ id: number; text: string }>({
  name: 'entries',
  columns: { id: { type: 'int', primary: true, generated: true }, text: { type: 'text' } },
});
const transactionHost = () => TransactionHost.getInstance<TransactionalAdapterTypeOrm>();

export async function open(url: string, engine: TrunklineModuleOptions['engine']) {
  const db = await new DataSource({ type: 'postgres', url, entities: [Entry] }).initialize();
  const providers = [{ provide: DataSource, useValue: db }];
  const plugin = new ClsPluginTransactional({
    imports: [{ module: class DatabaseModule {}, providers, exports: providers }],
    adapter: new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource }),
  });
  const trunkline = TrunklineModule.forRootAsync({
    inject: [TransactionHost],
    useFactory: (host: TransactionHost<TransactionalAdapterTypeOrm>) => ({
      service: 'shop',
      engine,
      globalEnhancers: false,
      outbox: postgresOutbox({
        current: () => (host.tx.queryRunner?.isTransactionActive ? host.tx : undefined),
        transaction: (run) => host.withTransaction(Propagation.RequiresNew, run),
      }),
    }),
  });
  return {
    imports: [ClsModule.forRoot({ plugins: [plugin] }), trunkline],
    Transactional,
    savepoint: (run: () => Promise<void>) => transactionHost().withTransaction(Propagation.Nested, run),
    write: (text: string) => transactionHost().tx.getRepository(Entry).insert({ text }),
    close: () => db.destroy(),
  };
}
