// The example of docs/testing.md with the outbox option and a mocked Prisma client.
import 'reflect-metadata';
import { expect, it, jest } from '@jest/globals';
import { Injectable, Module } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { Bus, TrunklineModule, json, queue } from 'trunkline';
import { memory } from 'trunkline/memory';
import { type PostgresOutboxConfig, prismaOutbox } from 'trunkline/postgres';
import { createTestBus } from 'trunkline/testing';

const SendReceipt = queue('receipts.send', json<{ id: string }>());
const engine = memory();

/** Stands for a generated client, which the test never creates. */
class PrismaService {
  declare $transaction: <T>(
    run: (tx: { order: { create(args: object): Promise<unknown> } }) => Promise<T>,
  ) => Promise<T>;
}

@Injectable()
class Orders {
  constructor(
    private readonly prisma: PrismaService,
    private readonly bus: Bus,
  ) {}

  async place(order: { id: string }) {
    await this.prisma.$transaction(async (tx) => {
      await tx.order.create({ data: order });
      await this.bus.enqueue(SendReceipt, order);
    });
  }
}

@Module({
  providers: [PrismaService, { provide: 'OUTBOX', inject: [PrismaService], useFactory: prismaOutbox }],
  exports: [PrismaService, 'OUTBOX'],
})
class DatabaseModule {}

@Module({
  imports: [
    DatabaseModule,
    TrunklineModule.forRootAsync({
      imports: [DatabaseModule],
      inject: ['OUTBOX'],
      useFactory: (outbox: PostgresOutboxConfig) => ({ service: 'shop', engine, outbox }),
    }),
  ],
  providers: [Orders],
})
class AppModule {}

it('enqueues a receipt for an order', async () => {
  const tx = { order: { create: jest.fn() } };
  const builder = Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(PrismaService)
    .useValue({ $transaction: (run: (client: typeof tx) => unknown) => run(tx) })
    .overrideProvider('OUTBOX')
    .useFactory({ factory: () => undefined });
  const bus = await createTestBus();
  const app = await bus.override(builder).compile();
  await app.init();
  await app.get(Orders).place({ id: '7' });
  expect(bus.sent(SendReceipt)).toMatchObject([{ payload: { id: '7' } }]);
  await app.close();
});
