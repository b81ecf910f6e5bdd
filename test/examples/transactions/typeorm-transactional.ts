// A recipe of docs/postgres.md. test/integration/engines/postgres/transaction-recipes.slow.spec.ts runs it.
import { TrunklineModule, type TrunklineModuleOptions } from 'trunkline';
import { postgresOutbox, typeOrmOutbox } from 'trunkline/postgres';
import { DataSource, EntitySchema } from 'typeorm';
import {
  Propagation,
  Transactional,
  addTransactionalDataSource,
  deleteDataSourceByName,
  initializeTransactionalContext,
  runInTransaction,
} from 'typeorm-transactional';

const Entry = new EntitySchema<{ id: number; text: string }>({
  name: 'entries',
  columns: { id: { type: 'int', primary: true, generated: true }, text: { type: 'text' } },
});

initializeTransactionalContext();

export async function open(url: string, engine: TrunklineModuleOptions['engine'], usesFunctions = false) {
  const dataSource = addTransactionalDataSource(new DataSource({ type: 'postgres', url, entities: [Entry] }));
  const entries = (await dataSource.initialize()).getRepository(Entry);
  const providers = [{ provide: DataSource, useValue: dataSource }];
  const withAdapter = (dataSource: DataSource) => ({
    outbox: typeOrmOutbox(dataSource, {
      transaction: (run) => runInTransaction(run, { propagation: Propagation.REQUIRES_NEW }),
    }),
  });
  const withFunctions: typeof withAdapter = (db) => ({
    outbox: postgresOutbox({
      current: () => (db.manager.queryRunner?.isTransactionActive ? db.manager : undefined),
      transaction: (run) => runInTransaction(run, { propagation: Propagation.REQUIRES_NEW }),
    }),
  });
  const trunkline = TrunklineModule.forRootAsync({
    inject: [DataSource],
    useFactory: (db: DataSource) => ({ service: 'shop', engine, ...(usesFunctions ? withFunctions : withAdapter)(db) }),
  });
  return {
    imports: [{ module: class DatabaseModule {}, global: true, providers, exports: providers }, trunkline],
    Transactional,
    savepoint: (run: () => Promise<void>) => dataSource.manager.transaction(run),
    write: (text: string) => entries.insert({ text }),
    close: () => dataSource.destroy().finally(() => deleteDataSourceByName('default')),
  };
}
