import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { postgresOutbox } from 'trunkline/postgres';
import { current, pool, transaction } from './database.js';
import { Orders, Stock } from './shop.js';

// With an ORM, this is `prismaOutbox(prisma)` or `typeOrmOutbox(dataSource)`, and database.ts is not needed.
const outbox = postgresOutbox({
  current,
  transaction,
  table: 'trunkline_example.outbox',
  inbox: { table: 'trunkline_example.inbox' },
});

@Module({
  imports: [
    TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }), outbox, globalEnhancers: false }),
  ],
  providers: [Orders, Stock],
})
class AppModule {}

// An application creates its tables in a migration.
await pool.query(`DROP SCHEMA IF EXISTS trunkline_example CASCADE;
  CREATE SCHEMA trunkline_example;
  CREATE TABLE trunkline_example.orders (id text PRIMARY KEY, quantity int CHECK (quantity > 0));
  CREATE TABLE trunkline_example.stock AS SELECT 10 AS anvils;
  ${outbox.definition}`);

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const orders = app.get(Orders);
await orders.place({ id: 'A-1', quantity: 2 });
await orders.place({ id: 'A-2', quantity: -5 }).catch(({ message }: Error) => {
  console.log(`orders: A-2 was rolled back with its event: ${message}`);
});
await orders.place({ id: 'A-3', quantity: 1 });

while (app.get(Stock).handled.size < 2) await sleep(50);
const { rows } = await pool.query<{ anvils: number }>('SELECT anvils FROM trunkline_example.stock');
console.log(`${rows[0]?.anvils} of 10 anvils are left`);
await app.close();
await pool.end();
