// For sql-libraries.slow.spec.ts, which generates the Prisma client. Its types are not in the checkout.
import 'reflect-metadata';
import { beforeAll, describe, expect, it } from '@jest/globals';
import type { DynamicModule, Type } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { until } from '@trunkline/test-support';
import { Bus, type Topic } from 'trunkline';
import { memory } from 'trunkline/memory';
import { type PostgresOutboxOptions, type Sql, prismaOutbox } from 'trunkline/postgres';
import { useAdapter } from '../integration/engines/postgres/transaction-recipes/adapter-shop.js';
import { testAdapter } from '../integration/engines/postgres/transaction-recipes/adapter.js';
import { useDatabase } from '../integration/engines/postgres/transaction-recipes/database.js';

type Run<T> = (tx: Client) => Promise<T>;
type Query = (args?: object) => Promise<unknown>;

interface Client {
  readonly entry: { readonly create: Query; readonly count: Query; readonly label?: () => string };
  $transaction<T>(run: Run<T>, options?: object): Promise<T>;
  $transaction(queries: Promise<unknown>[]): Promise<unknown[]>;
  $queryRawUnsafe(text: string): Promise<unknown>;
  $extends(extension: object): Client;
  $disconnect(): Promise<void>;
}

/** The exports of test/examples/recipes/prisma-outbox.ts. */
interface Example {
  readonly Orders: Type<{ place(order: object): Promise<void> }>;
  readonly ReceiptRecorded: Topic<unknown>;
  readonly PrismaService: Type<Client>;
  connect(url: string, Service?: Type<Client>): Client;
  modulesOf(client: Client, engine: unknown): DynamicModule[];
}

export function describePrismaOutbox(importExample: () => Promise<Example>): void {
  describe.each(['a client', 'an extended client'])('prismaOutbox with %s', (kind) => {
    const database = useDatabase({ tablePrefix: 'trunkline.' }, { isPooled: false });
    let example: Example;
    beforeAll(async () => void (example = await importExample()));
    const shop = useAdapter(database, async (url) => {
      const base = example.connect(url);
      const earlier = base.$extends({});
      const prisma = kind === 'a client' ? base : base.$extends({ client: { $name: () => 'extended' } });
      return {
        base,
        earlier,
        prisma,
        outbox: (options?: Partial<PostgresOutboxOptions>) => prismaOutbox(prisma, options),
        transaction: <T>(run: Run<T>): Promise<T> => prisma.$transaction(run, { maxWait: 60_000, timeout: 60_000 }),
        serializable: <T>(run: Run<T>): Promise<T> => prisma.$transaction(run, { isolationLevel: 'Serializable' }),
        savepoint: <T>(tx: Client, run: Run<T>): Promise<T> => tx.$transaction(run),
        query: (tx: Client, text: string) => tx.$queryRawUnsafe(text),
        ofInbox: (sql: Sql) => (sql as Sql & { tx: Client }).tx,
        method: () => Reflect.get(prisma, '$transaction'),
        close: () => base.$disconnect(),
      };
    });
    const { note, delivered } = shop;
    testAdapter<Client>(shop, database);

    it('follows the base client and its other extensions, and keeps their members', async () => {
      const { base, earlier, prisma } = shop.library;
      const later = prisma.$extends({ model: { entry: { label: () => 'later' } } });
      for (const client of [base, earlier, later]) {
        await client.$transaction(() => note('undone').then(() => Promise.reject(new Error()))).catch(() => {});
        await client.$transaction((tx) => note(tx.entry.label?.() ?? 'kept'));
      }
      expect(await delivered()).toEqual(['kept', 'kept', 'later']);
    });

    it('follows super.$transaction, also in an override that retries', async () => {
      class Service extends example.PrismaService {
        viaSuper(run: Run<unknown>) {
          return super.$transaction(run);
        }
        override $transaction(run: unknown, options?: object) {
          const attempt = () => super.$transaction(run as Run<never>, options);
          return attempt().catch(attempt);
        }
      }
      const service = example.connect(database.url(), Service) as Service;
      await shop.bus.close();
      shop.newEngine();
      await shop.startBus(prismaOutbox(service));
      const fail = () => note('undone').then(() => Promise.reject(new Error()));
      await service.viaSuper(fail).catch(() => service.viaSuper(() => note('super')));
      let attempts = 0;
      await service.$transaction(() => (attempts++ === 0 ? fail() : note('retried')));
      const events = await delivered();
      await shop.bus.close();
      await service.$disconnect();
      expect({ events, problems: shop.problems }).toEqual({ events: ['super', 'retried'], problems: [] });
    });

    it('joins a send of a query extension, also if the callback only returns the query', async () => {
      const create = async ({ args, query }: { args: { data: { text: string } }; query: Query }) =>
        note(args.data.text).then(() => query(args));
      const client = shop.library.prisma.$extends({ query: { entry: { create } } });
      const insert = (text: string) => client.$transaction((tx) => tx.entry.create({ data: { id: 1, text } }));
      await insert('kept');
      await expect(insert('undone')).rejects.toThrow(/unique/i);
      expect(await delivered()).toEqual(['kept']);
    });

    it('passes an array of queries through', async () => {
      const { prisma } = shop.library;
      const [, count] = await prisma.$transaction([prisma.entry.create({ data: { text: 'a' } }), prisma.entry.count()]);
      expect(count).toBe(1);
    });

    it('rejects and logs a send after the timeout of its transaction', async () => {
      const expired = shop.library.prisma.$transaction(
        async (tx) => {
          await until('it has expired', () =>
            tx.entry.count().then(
              () => false,
              () => true,
            ),
          );
          await note('undone');
        },
        { timeout: 200 },
      );
      await expect(expired).rejects.toThrow(/expired|timeout/);
      expect({ events: await delivered(), logged: shop.problems.length }).toEqual({ events: [], logged: 1 });
    });

    it("lets its own transactions outlast Prisma's default timeout", async () => {
      await database.query(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
          AS 'BEGIN PERFORM pg_sleep(5.5); RETURN OLD; END';
        CREATE TRIGGER slow BEFORE DELETE ON ${database.outbox} FOR EACH ROW EXECUTE FUNCTION slow()`);
      await shop.library.transaction(() => note('once'));
      expect({ events: await delivered(), problems: shop.problems }).toEqual({ events: ['once'], problems: [] });
    });

    it('runs the example of docs/postgres.md', async () => {
      await shop.bus.close();
      await database.query('CREATE TABLE orders (id text PRIMARY KEY, customer text, product text)');
      const imports = example.modulesOf(shop.library.prisma, memory());
      const app = await Test.createTestingModule({ imports, providers: [example.Orders] }).compile();
      const recorded: unknown[] = [];
      app.get(Bus).subscribe(example.ReceiptRecorded, (order) => void recorded.push(order));
      const order = { id: '1', customer: 'ada', product: 'anvil' };
      try {
        await app.init();
        await app.get(example.Orders).place(order);
        await until('the receipt is recorded', () => recorded.length > 0);
      } finally {
        await app.close();
      }
      expect({ recorded, rows: await database.entries() }).toEqual({ recorded: [order], rows: ['receipt 1'] });
    });
  });
}
