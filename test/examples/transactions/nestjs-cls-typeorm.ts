// A recipe of docs/postgres.md. test/integration/engines/postgres/transaction-recipes.slow.spec.ts runs it.
import { ClsPluginTransactional, Propagation, TransactionHost, Transactional } from '@nestjs-cls/transactional';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { ClsModule } from 'nestjs-cls';
import { TrunklineModule, type TrunklineModuleOptions } from 'trunkline';
import { postgresOutbox, typeOrmOutbox } from 'trunkline/postgres';
import { DataSource, EntitySchema } from 'typeorm';

const Entry = new EntitySchema<{ id: number; text: string }>({
  name: 'entries',
  columns: { id: { type: 'int', primary: true, generated: true }, text: { type: 'text' } },
});
const transactionHost = () => TransactionHost.getInstance<TransactionalAdapterTypeOrm>();

export async function open(url: string, engine: TrunklineModuleOptions['engine'], usesFunctions = false) {
  const db = await new DataSource({ type: 'postgres', url, entities: [Entry] }).initialize();
  const providers = [{ provide: DataSource, useValue: db }];
  const plugin = new ClsPluginTransactional({
    imports: [{ module: class DatabaseModule {}, global: true, providers, exports: providers }],
    adapter: new TransactionalAdapterTypeOrm({ dataSourceToken: DataSource }),
  });
  const withAdapter = (dataSource: DataSource, host: TransactionHost<TransactionalAdapterTypeOrm>) => ({
    outbox: typeOrmOutbox(dataSource, {
      transaction: (run) => host.withTransaction(Propagation.RequiresNew, run),
    }),
  });
  const withFunctions: typeof withAdapter = (_, host) => ({
    outbox: postgresOutbox({
      current: () => (host.tx.queryRunner?.isTransactionActive ? host.tx : undefined),
      transaction: (run) => host.withTransaction(Propagation.RequiresNew, run),
    }),
  });
  const trunkline = TrunklineModule.forRootAsync({
    inject: [DataSource, TransactionHost],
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
    write: (text: string) => transactionHost().tx.getRepository(Entry).insert({ text }),
    close: () => db.destroy(),
  };
}
