// The Kysely example of docs/reference/sql-libraries.md. test/package/sql-libraries.slow.spec.ts runs it.
import { CamelCasePlugin, CompiledQuery, Kysely, ParseJSONResultsPlugin, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import type { Bus, Message } from 'trunkline/bus';
import { PostgresInbox, PostgresOutbox, type Transaction, handleConnectionErrors } from 'trunkline/postgres';
import { type Order, OrderPlaced } from './contracts.js';

interface Database {
  orders: Order;
  products: { id: string; stock: number };
}

const ofKysely = (trx: Kysely<Database>) => ({
  trx,
  query: (text: string, parameters: unknown[]) =>
    trx.withoutPlugins().executeQuery(CompiledQuery.raw(text, parameters)),
});

export function open(connectionString: string, bus: Bus) {
  const pool = new Pool({ connectionString });
  const plugins = [new CamelCasePlugin(), new ParseJSONResultsPlugin()];
  const db = new Kysely<Database>({ dialect: new PostgresDialect({ pool }), plugins });
  handleConnectionErrors(pool); // or a dropped connection crashes the process
  const transaction: Transaction<ReturnType<typeof ofKysely>> = (run) =>
    db.transaction().execute((trx) => run(ofKysely(trx)));
  const outbox = new PostgresOutbox({ bus, transaction });
  const inbox = new PostgresInbox({ transaction });

  const place = async (order: Order): Promise<void> => {
    await db.transaction().execute(async (trx) => {
      await outbox.publish(ofKysely(trx), OrderPlaced, order, { key: order.customer });
      await trx.insertInto('orders').values(order).execute();
    });
  };
  const take = async (order: Order, message: Message): Promise<void> => {
    await inbox.once('stock', message, async ({ trx }) => {
      const products = trx.updateTable('products').where('id', '=', order.product);
      await products.set((eb) => ({ stock: eb('stock', '-', 1) })).execute();
    });
  };
  return { transaction, outbox, inbox, place, take, close: () => db.destroy() };
}
