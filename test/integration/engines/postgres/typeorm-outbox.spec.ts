import 'reflect-metadata';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it, jest } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { Bus, nodeClock, nodeRandom } from 'trunkline/bus';
import { memory } from 'trunkline/memory';
import { type PostgresOutboxOptions, type Sql, typeOrmOutbox } from 'trunkline/postgres';
import type { EntityManager } from 'typeorm';
import { Order, OrderPlaced, connect } from '../../../examples/databases.js';
import { CheckoutService, OrderPlaced as CheckedOut } from '../../../examples/guides/checkout.service.js';
import { Orders, modulesOf } from '../../../examples/transactions/typeorm.js';
import { useAdapter } from './transaction-recipes/adapter-shop.js';
import { testAdapter } from './transaction-recipes/adapter.js';
import { useDatabase } from './transaction-recipes/database.js';
import { testQueryRunners } from './transaction-recipes/query-runners.js';

type Run<T> = (manager: EntityManager) => Promise<T>;

describeUnless(whyLeftOut('postgresql'), 'typeOrmOutbox', () => {
  const database = useDatabase({ tablePrefix: 'trunkline_' }, { isPooled: false });
  const shop = useAdapter(database, async (url) => {
    const db = await connect(url);
    return {
      db,
      earlier: db.createEntityManager(),
      outbox: (options?: Partial<PostgresOutboxOptions>) => typeOrmOutbox(db, options),
      transaction: <T>(run: Run<T>) => db.transaction(run),
      serializable: <T>(run: Run<T>) => db.transaction('SERIALIZABLE', run),
      savepoint: <T>(manager: EntityManager, run: Run<T>) => manager.transaction(run),
      query: (manager: EntityManager, text: string) => manager.query(text),
      ofInbox: (sql: Sql) => sql as EntityManager,
      method: () => Reflect.get(db.manager, 'transaction'),
      close: () => db.destroy(),
    };
  });
  const { note, delivered } = shop;
  testAdapter<EntityManager>(shop, database);
  testQueryRunners(shop, () => shop.library.db);

  it.each([
    ["Node's default", []],
    ['async hooks', ['--no-async-context-frame']],
  ])('accepts the next request on a kept-alive connection, with the async context of %s', async (_, flags) => {
    const app = 'test/integration/engines/postgres/kept-alive-app.mjs';
    const { stdout } = await promisify(execFile)(process.execPath, [...flags, app, database.url()]);
    expect(JSON.parse(stdout)).toEqual({
      connections: 1,
      results: ['/begin MISUSE', '/unrelated sent', '/use MISUSE', '/unrelated sent'],
    });
  });

  it('follows the transactions of a repository, and the callbacks of a query runner', async () => {
    const { db } = shop.library;
    const runner = db.createQueryRunner();
    for (const manager of [db.getRepository(Order).manager, db.createEntityManager(), runner.manager]) {
      await manager.transaction(() => note('undone').then(() => Promise.reject(new Error()))).catch(() => {});
      await manager.transaction(() => note('kept'));
    }
    await runner.release();
    expect(await delivered()).toEqual(['kept', 'kept', 'kept']);
  });

  it('follows a manager that was created before the adapter', async () => {
    await shop.library.earlier
      .transaction(() => note('undone').then(() => Promise.reject(new Error())))
      .catch(() => {});
    await shop.library.earlier.transaction(() => note('kept'));
    expect(await delivered()).toEqual(['kept']);
  });

  it('follows a manager that was created through a proxy of the data source', async () => {
    const manager = new Proxy(shop.library.db, {}).createEntityManager();
    await manager.transaction(() => note('undone').then(() => Promise.reject(new Error()))).catch(() => {});
    await manager.transaction(() => note('kept'));
    expect({ events: await delivered(), problems: shop.problems }).toEqual({ events: ['kept'], problems: [] });
  });

  it('leaves the query runner of a mocked data source alone', () => {
    const runner = { startTransaction: jest.fn() };
    const createQueryRunner = jest.fn(() => runner);
    typeOrmOutbox({ manager: {}, createEntityManager: jest.fn(), transaction: jest.fn(), createQueryRunner } as never);
    expect(runner.startTransaction).not.toHaveBeenCalled();
    expect(createQueryRunner).not.toHaveBeenCalled();
  });

  it('rejects a send in the transaction of another data source', async () => {
    const other = await connect(database.url());
    const otherBus = new Bus({
      service: 'other',
      engine: memory(),
      clock: nodeClock,
      random: nodeRandom,
      outbox: typeOrmOutbox(other),
    });
    const error = await other.transaction(() => note('rejected')).catch((reason: unknown) => reason);
    await otherBus.close();
    await other.destroy();
    expect({ error, events: await delivered() }).toMatchObject({ error: { code: 'MISUSE' }, events: [] });
  });

  it("also joins the transaction that the application's current returns", async () => {
    const runner = shop.library.db.createQueryRunner();
    await shop.bus.close();
    shop.newEngine();
    let open: EntityManager | undefined;
    await shop.startBus(shop.library.outbox({ current: () => open }));
    await runner.startTransaction();
    open = runner.manager;
    const sending = note('undone');
    open = undefined;
    await sending;
    await runner.rollbackTransaction();
    await runner.release();
    expect({ events: await delivered(), problems: shop.problems }).toEqual({ events: [], problems: [] });
  });

  it('rejects what is not a data source', () => {
    expect(() => typeOrmOutbox(undefined as never)).toThrow('typeOrmOutbox: the first argument must be a DataSource');
    expect(() => typeOrmOutbox(shop.library.db.manager as never)).toThrow('without the method createEntityManager');
  });

  it.each([CheckoutService, Orders])('runs the example %p of docs/postgres.md', async (Service) => {
    await shop.bus.close();
    const imports = modulesOf(shop.library.db, memory());
    const app = await Test.createTestingModule({ imports, providers: [Service] }).compile();
    const placed: string[] = [];
    app.get(Bus).subscribe([OrderPlaced, CheckedOut], ({ id }) => void placed.push(id));
    const place = (id: string) =>
      app.get<Pick<Orders, 'place'>>(Service).place({ id, customer: 'ada', product: 'anvil' });
    try {
      await app.init();
      await place('1');
      await expect(place('1')).rejects.toThrow('duplicate key');
      await place('last');
      await until('the last order is handled', () => placed.includes('last'));
    } finally {
      await app.close();
    }
    expect(placed).toEqual(['1', 'last']);
  });
});
