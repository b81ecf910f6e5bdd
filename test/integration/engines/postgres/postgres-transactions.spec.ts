import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, type Message } from '@trunkline/bus';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresInbox, type Sql, type Transaction } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, whyLeftOut } from '@trunkline/test-support';
import { drizzle } from 'drizzle-orm/node-postgres';
import knexOf from 'knex';
import pg from 'pg';
import { Sequelize } from 'sequelize';
import { DataSource } from 'typeorm';
import { onDrizzle, onKnex, onPg, onSequelize } from '../../../examples/databases.js';
import * as mikroOrm from '../../../examples/transactions/mikro-orm.js';
import { type Libraries, type Library, describeFailedTransactions } from './postgres-failures.js';

const message = { id: 'm-1', attempt: 1, header: () => undefined } as unknown as Message;

const libraries: Libraries = {
  pg: async (url) => {
    const pool = new pg.Pool({ connectionString: url });
    return { transaction: onPg(pool), close: () => pool.end() };
  },
  TypeORM: async (url) => {
    const dataSource = await new DataSource({ type: 'postgres', url }).initialize();
    return { transaction: (run) => dataSource.transaction(run), close: () => dataSource.destroy() };
  },
  Knex: async (url, bus) => {
    const knex = knexOf({ client: 'pg', connection: url, log: { warn() {}, error() {} } });
    return { transaction: onKnex(knex, bus).transaction, close: () => knex.destroy() };
  },
  Drizzle: async (url) => {
    const pool = new pg.Pool({ connectionString: url });
    return { transaction: onDrizzle(drizzle({ client: pool })), close: () => pool.end() };
  },
  Sequelize: async (url, bus) => {
    const sequelize = new Sequelize(url, { logging: false });
    return { transaction: onSequelize(sequelize, bus).transaction, close: () => sequelize.close() };
  },
  MikroORM: async (url) => {
    const orm = await mikroOrm.connect(url);
    const transaction: Transaction = (run) => orm.em.fork().transactional((em) => run(mikroOrm.ofMikroOrm(em)));
    return { transaction, close: () => orm.close() };
  },
};

describeUnless(whyLeftOut('postgresql'), 'SQL libraries', () => {
  let server: PostgresServer;
  let admin: pg.Client;
  beforeAll(async () => {
    server = await startPostgres();
    admin = new pg.Client({ connectionString: server.url });
    await admin.connect();
    await admin.query('CREATE ROLE shop SUPERUSER LOGIN');
  });
  afterAll(async () => {
    await admin?.end();
    await server?.close();
  });

  const swallowError = (sql: Sql) => Promise.resolve(sql.query('SELECT 1 / 0', [])).catch(() => {});
  const dropConnections = () =>
    admin.query(`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'shop'`);

  describeFailedTransactions(libraries);

  it('once() rejects after trx.rollback(), for which Knex resolves', async () => {
    const knex = knexOf({ client: 'pg', connection: server.url });
    const bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
    const inbox = new PostgresInbox({ transaction: onKnex(knex, bus).transaction });
    try {
      await knex.raw(inbox.definition);
      const rollingBack = inbox.once('knex', message, async ({ trx }) => void (await trx.rollback()));
      await expect(rollingBack).rejects.toThrow(/HANDLER_FAILED.*rolled back/);
    } finally {
      await knex.destroy();
    }
  });

  describe('pgTransactions', () => {
    let library: Library;
    beforeEach(async () => {
      const pool = new pg.Pool({ connectionString: server.url.replace('postgres@', 'shop@') });
      library = { transaction: onPg(pool), close: () => pool.end() };
      await admin.query('ALTER ROLE shop LOGIN');
    });
    afterEach(() => library.close());

    it('rejects when PostgreSQL responds to COMMIT with ROLLBACK', async () => {
      await expect(library.transaction(swallowError)).rejects.toThrow(/rolled back.*SAVEPOINT/);
    });

    it('keeps the original error when ROLLBACK fails too', async () => {
      const failing = library.transaction(async () => {
        await dropConnections();
        throw new Error('out of stock');
      });
      await expect(failing).rejects.toThrow('out of stock');
    });
  });
});
