// The Prisma example of docs/postgres.md and the README. test/package/sql-libraries.slow.spec.ts runs it.
import { Injectable } from '@nestjs/common';
import { PrismaPg } from '@prisma/adapter-pg';
import { Bus, type Message, TrunklineModule, type TrunklineModuleOptions, Work, json, queue, topic } from 'trunkline';
import { PostgresInbox, type Sql, prismaOutbox } from 'trunkline/postgres';
import type { Order } from './contracts.js';
import { type Prisma, PrismaClient } from './generated/client.js';

export const SendReceipt = queue('receipts.send', json<Order>());
export const ReceiptRecorded = topic('receipts.recorded', json<Order>());

@Injectable()
export class PrismaService extends PrismaClient {}

@Injectable()
export class Orders {
  constructor(
    private readonly prisma: PrismaService,
    private readonly bus: Bus,
    private readonly inbox: PostgresInbox<Sql & { tx: Prisma.TransactionClient }>,
  ) {}

  async place(order: Order) {
    const { prisma, bus } = this;
    await prisma.$transaction(async (tx) => {
      await tx.order.create({ data: order });
      await bus.enqueue(SendReceipt, order); // delivered if and only if this commits
    });
  }

  @Work(SendReceipt)
  async recordReceipt(order: Order, message: Message) {
    await this.inbox.once('billing.receipts', message, async ({ tx }) => {
      await tx.entry.create({ data: { text: `receipt ${order.id}` } });
      await this.bus.publish(ReceiptRecorded, order, { key: order.id });
    });
  }
}

export function connect(connectionString: string, Service = PrismaService): PrismaService {
  return new Service({ adapter: new PrismaPg({ connectionString }) });
}

export function modulesOf(client: PrismaService, engine: TrunklineModuleOptions['engine']) {
  const providers = [{ provide: PrismaService, useValue: client }];
  const trunkline = TrunklineModule.forRootAsync({
    inject: [PrismaService],
    useFactory: (prisma: PrismaService) => ({ service: 'shop', engine, outbox: prismaOutbox(prisma) }),
  });
  return [{ module: class DatabaseModule {}, global: true, providers, exports: providers }, trunkline];
}

/** The type of an extended client is not a `PrismaClient`. */
export const extendedOutbox = (prisma: PrismaService) => prismaOutbox(prisma.$extends({}), { pollMs: 100 });
