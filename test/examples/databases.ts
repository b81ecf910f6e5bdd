// The examples of docs/reference/sql-libraries.md.
// test/integration/engines/postgres/databases.spec.ts runs them on PostgreSQL.
import type { Bus, Message } from 'trunkline/bus';
import { Subscribe, json, topic } from 'trunkline';
import { PostgresInbox, PostgresOutbox, type Transaction, pgTransactions } from 'trunkline/postgres';
import { handleConnectionErrors } from 'trunkline/postgres';
import { type DrizzleConfig, sql } from 'drizzle-orm';
import { type NodePgDatabase, drizzle } from 'drizzle-orm/node-postgres';
import type { Knex } from 'knex';
import type { Pool } from 'pg';
import { QueryTypes, type Sequelize, type Transaction as SequelizeTransaction } from 'sequelize';
import { DataSource, type EntityManager, EntitySchema } from 'typeorm';

export class Order {
  id!: string;
  customer!: string;
  product!: string;
}
export class Product {
  id!: string;
  stock!: number;
}
const id = { type: 'text', primary: true } as const;
export const entities = [
  new EntitySchema<Order>({
    name: 'orders',
    target: Order,
    tableName: 'orders',
    columns: { id, customer: { type: 'text' }, product: { type: 'text' } },
  }),
  new EntitySchema<Product>({
    name: 'products',
    target: Product,
    tableName: 'products',
    columns: { id, stock: { type: 'int' } },
  }),
];
export const OrderPlaced = topic('orders.placed', json<Order>());
export const StockTaken = topic('stock.taken', json<Order>());

/** Also creates the tables of the entities. */
export function connect(url: string): Promise<DataSource> {
  return new DataSource({ type: 'postgres', url, entities, synchronize: true }).initialize();
}

export function onTypeOrm(dataSource: DataSource, bus: Bus) {
  const transaction: Transaction<EntityManager> = (run) => dataSource.transaction(run); // TypeORM
  const outbox = new PostgresOutbox({ bus, transaction });
  const inbox = new PostgresInbox({ transaction });
  // Run outbox.definition and inbox.definition once, in a migration.
  outbox.start(); // starts the relay in this process

  const place = async (order: Order): Promise<void> => {
    await dataSource.transaction(async (sql) => {
      await sql.save(order);
      await outbox.publish(sql, OrderPlaced, order, { key: order.customer });
    });
  };
  return { outbox, inbox, place };
}

export class Stock {
  constructor(
    private readonly inbox: PostgresInbox<EntityManager>,
    private readonly outbox: PostgresOutbox,
  ) {}

  @Subscribe(OrderPlaced)
  async onOrder(order: Order, message: Message) {
    await this.inbox.once('stock', message, async (sql) => {
      await sql.decrement(Product, { id: order.product }, 'stock', 1);
      await this.outbox.publish(sql, StockTaken, order);
    });
  }
}

export function onPg(pool: Pool) {
  const transaction = pgTransactions(pool); // sql is a pg client
  return transaction;
}

const ofKnex = (trx: Knex.Transaction) => ({
  trx,
  query: (text: string, parameters: unknown[]) => trx.raw(text.replaceAll(/\$\d+/g, '?'), parameters as Knex.Value[]),
});

export function onKnex(knex: Knex, bus: Bus) {
  const transaction: Transaction<ReturnType<typeof ofKnex>> = (run) => knex.transaction((trx) => run(ofKnex(trx)));
  const outbox = new PostgresOutbox({ bus, transaction });
  const inbox = new PostgresInbox({ transaction });

  const place = async (order: Order): Promise<void> => {
    await knex.transaction(async (trx) => {
      await trx('orders').insert(order);
      await outbox.publish(ofKnex(trx), OrderPlaced, order);
    });
  };
  const take = async (order: Order, message: Message): Promise<void> => {
    await inbox.once('stock', message, async ({ trx }) => {
      await trx('products').where({ id: order.product }).decrement('stock', 1);
    });
  };
  return { transaction, outbox, place, take };
}

type Tx = Parameters<Parameters<NodePgDatabase['transaction']>[0]>[0];
const ofDrizzle = (tx: Tx, failed: AbortSignal) => ({
  tx,
  query: async (text: string, parameters: unknown[]) => {
    failed.throwIfAborted(); // Drizzle would run it after the rollback
    const parts = text.split(/\$\d+/).flatMap((part, index) => {
      return index < parameters.length ? [sql.raw(part), sql.param(parameters[index])] : [sql.raw(part)];
    });
    return await tx.execute(sql.join(parts));
  },
});

export function onDrizzle(db: NodePgDatabase & { $client: Pool }, options: DrizzleConfig = {}) {
  handleConnectionErrors(db.$client); // or a dropped connection crashes the process
  const transaction: Transaction<ReturnType<typeof ofDrizzle>> = async (run) => {
    const client = await db.$client.connect();
    const failed = new AbortController();
    try {
      return await drizzle({ client, ...options }).transaction(async (tx) => {
        try {
          return await run(ofDrizzle(tx, failed.signal));
        } catch (error) {
          failed.abort(error);
          throw error;
        }
      });
    } finally {
      client.release();
    }
  };
  return transaction;
}

export function onSequelize(sequelize: Sequelize, bus: Bus) {
  const ofSequelize = (transaction: SequelizeTransaction) => ({
    transaction,
    query: (text: string, bind: unknown[]) => sequelize.query(text, { bind, transaction, type: QueryTypes.SELECT }),
  });

  const transaction: Transaction<ReturnType<typeof ofSequelize>> = (run) =>
    sequelize.transaction((tx) => run(ofSequelize(tx)));
  const outbox = new PostgresOutbox({ bus, transaction });

  const Orders = sequelize.define('order', { customer: 'text', product: 'text' }, { timestamps: false });
  const place = async (order: Order): Promise<void> => {
    const { id, customer, product } = order;
    await sequelize.transaction(async (transaction) => {
      await outbox.publish(ofSequelize(transaction), OrderPlaced, order);
      await Orders.create({ id, customer, product }, { transaction });
    });
  };
  return { transaction, outbox, place };
}
