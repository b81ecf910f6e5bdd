// Runs the Prisma and Kysely examples of docs/postgres.md and docs/reference/sql-libraries.md on PostgreSQL.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, type Message, bytes, nodeClock, nodeRandom, queue } from 'trunkline/bus';
import { memory } from 'trunkline/memory';
import type { PostgresInbox, PostgresOutbox } from 'trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';
import { type Library, describeFailedTransactions } from '../integration/engines/postgres/postgres-failures.js';
import { describeRecipe } from '../integration/engines/postgres/transaction-recipes/index.js';
import { type Order, OrderPlaced } from '../examples/recipes/contracts.js';
import { describePrismaOutbox } from './prisma-outbox.js';
import { Project } from './project.js';
import { compileRecipes, importRecipe, installRecipes } from './recipes.js';

const PACKAGES = [
  'prisma@7.10.1',
  '@prisma/client@7.10.1',
  '@prisma/adapter-pg@7.10.1',
  'nestjs-cls@6',
  '@nestjs-cls/transactional@3.3.0',
  '@nestjs-cls/transactional-adapter-prisma@1.4.1',
  'kysely@0.29.10',
  'pg@8',
  '@types/pg@8',
];
/** Prisma's default limit for an interactive transaction. */
const PRISMA_TIMEOUT_S = 5;

interface Recipe extends Library {
  readonly outbox: PostgresOutbox;
  readonly inbox: PostgresInbox;
  place(order: Order): Promise<void>;
  take(order: Order, message: Message): Promise<void>;
}

describeUnless(whyLeftOut('postgresql'), 'Prisma and Kysely', () => {
  let project: Project;
  beforeAll(async () => {
    project = new Project();
    await installRecipes(project, PACKAGES, [
      'prisma.ts',
      'prisma-outbox.ts',
      'nestjs-cls-prisma.ts',
      'schema.prisma',
      'kysely.ts',
    ]);
    // Only migrations use the schema engine. The CLI downloads it unless the variable names an existing file.
    const env = ['CHECKPOINT_DISABLE=1', 'PRISMA_SCHEMA_ENGINE_BINARY=/bin/false'];
    await project.run('env', ...env, 'prisma', 'generate', '--no-hints', '--schema=src/schema.prisma');
    await compileRecipes(project);
    // The examples run inside Jest, which loads Trunkline from its sources.
    project.delete('node_modules/trunkline');
    symlinkSync(process.cwd(), join(project.dir, 'node_modules/trunkline'));
    project.delete('node_modules/@nestjs'); // An application must have one copy of Nest.
    symlinkSync(join(process.cwd(), 'node_modules/@nestjs'), join(project.dir, 'node_modules/@nestjs'));
  });
  afterAll(() => project?.close());

  const opener = (name: string) => async (url: string, bus: Bus) =>
    (await importRecipe<{ open(url: string, bus: Bus): Recipe }>(project, name)).open(url, bus);

  describeFailedTransactions({ Prisma: opener('prisma'), Kysely: opener('kysely') });

  describe.each(['prismaOutbox', 'postgresOutbox'])('nestjs-cls-prisma with %s', (option) => {
    const path = () => join(project.dir, 'dist/nestjs-cls-prisma.js');
    describeRecipe({ path, usesFunctions: option === 'postgresOutbox', tablePrefix: 'trunkline.' });
  });

  describePrismaOutbox(() => importRecipe(project, 'prisma-outbox'));

  describe.each(['prisma', 'kysely'])('the example %s.ts', (name) => {
    let server: PostgresServer;
    let admin: pg.Client;
    let bus: Bus;
    let recipe: Recipe;
    beforeAll(async () => {
      server = await startPostgres();
      admin = new pg.Client({ connectionString: server.url });
      await admin.connect();
    });
    beforeEach(async () => {
      bus = new Bus({ service: 'shop', engine: memory(), clock: nodeClock, random: nodeRandom });
      recipe = await opener(name)(server.url, bus);
      await admin.query(`DROP SCHEMA public CASCADE; CREATE SCHEMA public;
        CREATE TABLE orders (id text PRIMARY KEY, customer text, product text);
        CREATE TABLE products (id text PRIMARY KEY, stock int); INSERT INTO products VALUES ('anvil', 10);
        ${recipe.outbox.definition}; ${recipe.inbox.definition}`);
    });
    afterEach(async () => {
      await recipe.outbox.close();
      await bus.close();
      await recipe.inbox.close();
      await recipe.close();
    });
    afterAll(async () => {
      await admin?.end();
      await server?.close();
    });
    const rows = async (table: string) => (await admin.query(`SELECT * FROM ${table} ORDER BY 1`)).rows;
    const orderOf = (id: string): Order => ({ id, customer: 'ada', product: 'anvil' });

    it('sends the messages of committed transactions in order, and applies duplicates once', async () => {
      const handled: string[] = [];
      bus.subscribe(OrderPlaced, async (order, message) => {
        await Promise.all([recipe.take(order, message), recipe.take(order, message)]);
        await recipe.take(order, message);
        handled.push(order.id);
      });
      await bus.start();
      await recipe.place(orderOf("a '$1' ?"));
      await expect(recipe.place(orderOf("a '$1' ?"))).rejects.toThrow(/unique constraint/i);
      await recipe.place(orderOf('last'));
      recipe.outbox.start();
      await until('the last order is handled', () => handled.includes('last'), 60_000);
      await recipe.outbox.close();
      expect(handled).toEqual(["a '$1' ?", 'last']);
      expect(await rows('orders')).toEqual(handled.map(orderOf));
      expect(await rows('products')).toEqual([{ id: 'anvil', stock: 8 }]);
      expect(await rows('trunkline_outbox')).toEqual([]);
    });

    it('preserves binary and empty values, keys, headers and delays', async () => {
      const Files = queue('files', bytes());
      const received: unknown[] = [];
      bus.work(
        Files,
        (value, job) => void received.push({ value: [...value], key: job.key, tenant: job.header('tenant') }),
      );
      await bus.start();
      const options = { key: '2030-01-01T00:00:00Z', headers: { tenant: 'äcme' } };
      await recipe.transaction(async (sql) => {
        await recipe.outbox.publish(sql, Files, Uint8Array.of(1), { ...options, delayMs: 3_600_000 });
        await recipe.outbox.publish(sql, Files, Uint8Array.of(0, 255, 92), options);
        await recipe.outbox.publish(sql, Files, new Uint8Array(), options);
      });
      recipe.outbox.start();
      await until('two jobs have run', () => received.length >= 2, 60_000);
      expect(received).toEqual([[0, 255, 92], []].map((value) => ({ value, key: options.key, tenant: 'äcme' })));
    });

    it("commits a transaction that outlasts Prisma's default timeout", async () => {
      await recipe.transaction(async (sql) => {
        await sql.query(`SELECT pg_sleep(${PRISMA_TIMEOUT_S + 0.5})::text`, []);
        await sql.query('UPDATE products SET stock = 0', []);
      });
      expect(await rows('products')).toEqual([{ id: 'anvil', stock: 0 }]);
    });
  });
});
