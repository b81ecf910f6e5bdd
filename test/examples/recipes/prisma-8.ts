// The Prisma 8 example of docs/reference/sql-libraries.md. test/package/prisma-8.slow.spec.ts runs it.
import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder';
import postgres, { type PostgresTransactionContext, param } from '@prisma/orm-postgres/runtime';
import type { Pool } from 'pg';
import type { Bus } from 'trunkline/bus';
import { PostgresOutbox, pgTransactions } from 'trunkline/postgres';
import { type Order, OrderPlaced } from './contracts.js';

const contract = defineContract({ requiredCapabilities: [...postgres15, ...postgresDriver] });
type Contract = typeof contract;

export const ofPrisma = (tx: PostgresTransactionContext<Contract>) => ({
  query: async (text: string, values: unknown[]) => {
    const parts = text.split(/\$\d+/);
    const bound = values.map((value) => value ?? param(null, { codecId: 'pg/text@1' })) as never[];
    const statement = tx.raw.sql(Object.assign(parts, { raw: parts }), ...bound);
    return await tx.query(statement.affectedCount().build());
  },
});

export function open(pool: Pool, bus: Bus) {
  const db = postgres({ contract, pg: pool });
  const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
  outbox.start();

  const place = async (order: Order): Promise<void> => {
    await db.transaction((tx) => outbox.publish(ofPrisma(tx), OrderPlaced, order));
  };
  return { db, outbox, place };
}
