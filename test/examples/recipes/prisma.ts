// The Prisma example of docs/reference/sql-libraries.md. test/package/sql-libraries.slow.spec.ts runs it.
import { PrismaPg } from '@prisma/adapter-pg';
import type { Bus, Message } from 'trunkline/bus';
import { PostgresInbox, PostgresOutbox, type Transaction } from 'trunkline/postgres';
import { type Order, OrderPlaced } from './contracts.js';
import { type Prisma, PrismaClient } from './generated/client.js';

const ofPrisma = (tx: Prisma.TransactionClient) => ({
  tx,
  query: (text: string, parameters: unknown[]) => tx.$queryRawUnsafe(text, ...parameters),
});

export function open(connectionString: string, bus: Bus) {
  const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString }) });
  const transaction: Transaction<ReturnType<typeof ofPrisma>> = (run) =>
    prisma.$transaction((tx) => run(ofPrisma(tx)), { timeout: 86_400_000 });
  const outbox = new PostgresOutbox({ bus, transaction });
  const inbox = new PostgresInbox({ transaction });

  const place = async (order: Order): Promise<void> => {
    await prisma.$transaction(async (tx) => {
      await outbox.publish(ofPrisma(tx), OrderPlaced, order, { key: order.customer });
      await tx.order.create({ data: order });
    });
  };
  const take = async (order: Order, message: Message): Promise<void> => {
    await inbox.once('stock', message, async ({ tx }) => {
      await tx.product.update({ where: { id: order.product }, data: { stock: { decrement: 1 } } });
    });
  };
  return { transaction, outbox, inbox, place, take, close: () => prisma.$disconnect() };
}
