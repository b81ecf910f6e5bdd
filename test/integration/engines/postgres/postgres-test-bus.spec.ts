import 'reflect-metadata';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { Bus, TrunklineModule, json, topic } from '@trunkline/nest';
import { type TestBus, createTestBus } from '@trunkline/nest/testing';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, whyLeftOut } from '@trunkline/testing';
import pg from 'pg';

const Countdown = topic('countdown', json<number>());

describeUnless(whyLeftOut('postgresql'), 'idle() of a test bus with an outbox', () => {
  let server: PostgresServer;
  let pool: pg.Pool;
  let app: TestingModule;
  let test: TestBus;
  let outbox: PostgresOutbox;
  beforeAll(async () => {
    server = await startPostgres();
    pool = new pg.Pool({ connectionString: server.url, max: 1 });
    test = await createTestBus();
    const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
    app = await (await test.override(Test.createTestingModule({ imports })).compile()).init();
    outbox = new PostgresOutbox({ bus: app.get(Bus), transaction: pgTransactions(pool), pollMs: 60_000 });
    await pool.query(outbox.definition);
    outbox.start();
  });
  afterAll(async () => {
    await outbox?.close();
    await app?.close();
    await pool?.end();
    await server?.close();
  });
  const write = (value: number) => pgTransactions<pg.PoolClient>(pool)((sql) => outbox.publish(sql, Countdown, value));

  it('waits for the rows, and for those that their handlers write', async () => {
    const seen: number[] = [];
    const handler = app.get(Bus).subscribe(Countdown, async (value) => {
      seen.push(value);
      if (value > 0) await write(value - 1);
    });
    await handler.ready();
    await write(2);
    await test.idle({ timeoutMs: 30_000 });
    expect(seen).toEqual([2, 1, 0]);
  });

  it('times out while the test holds the only connection', async () => {
    const connection = await pool.connect();
    const waiting = test.idle({ timeoutMs: 200 }).finally(() => connection.release());
    await expect(waiting).rejects.toThrow('the database of an outbox does not respond');
  });
});
