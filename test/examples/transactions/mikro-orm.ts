// A recipe of docs/postgres.md. test/integration/engines/postgres/transaction-recipes.slow.spec.ts runs it.
import { type EntityManager, EntitySchema, MikroORM, TransactionPropagation } from '@mikro-orm/postgresql';
import { TrunklineModule, type TrunklineModuleOptions } from 'trunkline';
import { postgresOutbox } from 'trunkline/postgres';

const Entry = new EntitySchema<{ id: number; text: string }>({
  name: 'Entry',
  tableName: 'entries',
  properties: { id: { type: 'number', primary: true }, text: { type: 'text' } },
});

const ofMikroOrm = (em: EntityManager) => ({
  query: (text: string, parameters: unknown[]) => em.execute(text.replaceAll(/\$\d+/g, '?'), parameters),
});

export { ofMikroOrm };

export const mikroOrmOutbox = (em: EntityManager) =>
  postgresOutbox({
    current: () => (em.getTransactionContext()?.isCommitted === false ? ofMikroOrm(em.getContext()) : undefined),
    transaction: (run) => em.fork().transactional(run),
    table: 'trunkline.outbox',
    inbox: { table: 'trunkline.inbox' },
  });

export function connect(clientUrl: string): Promise<MikroORM> {
  return MikroORM.init({ clientUrl, entities: [Entry], schemaGenerator: { ignoreSchema: ['trunkline'] } });
}

export async function open(url: string, engine: TrunklineModuleOptions['engine']) {
  const orm = await connect(url);
  const { em } = orm;
  // What `@Transactional()` of @mikro-orm/decorators does.
  const Transactional = () => (_class: object, _name: string, descriptor: PropertyDescriptor) => {
    const method = descriptor.value as (...args: unknown[]) => Promise<unknown>;
    descriptor.value = function (this: object, ...args: unknown[]) {
      return em.transactional(() => method.apply(this, args), { propagation: TransactionPropagation.REQUIRED });
    };
  };
  return {
    imports: [TrunklineModule.forRoot({ service: 'shop', engine, outbox: mikroOrmOutbox(em) })],
    Transactional,
    savepoint: (run: () => Promise<void>) => em.transactional(run),
    write: (text: string) => em.insert(Entry, { text }),
    close: () => orm.close(),
  };
}
