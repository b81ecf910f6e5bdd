import 'reflect-metadata';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { Bus, TrunklineModule, json, queue, topic } from '@trunkline/nest';
import { type TestBus, createTestBus } from '@trunkline/nest/testing';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';

const Countdown = topic('countdown', json<number>());

describeUnless(whyLeftOut('postgresql'), 'a test bus with an outbox', () => {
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

  it('idle waits for the rows, and for those that their handlers write', async () => {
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

  it('advance waits for the rows, also for those that are committed while the clock moves', async () => {
    const Reminders = queue('reminders', json<number>());
    const remind = (left: number) =>
      pgTransactions<pg.PoolClient>(pool)((sql) => outbox.publish(sql, Reminders, left, { delayMs: 60_000 }));
    const minutes: number[] = [];
    const startMs = test.time.nowMs();
    const worker = app.get(Bus).work(Reminders, async (left) => {
      minutes.push(Math.round((test.time.nowMs() - startMs) / 60_000));
      if (left > 0) await remind(left - 1);
    });
    await worker.ready();
    await remind(2);
    await test.time.advance(200_000);
    expect(minutes).toEqual([1, 2, 3]);
  });

  it('advance warns and continues while the test holds the only connection', async () => {
    const warn = jest.spyOn(Logger.prototype, 'error').mockImplementation(() => {});
    const connection = await pool.connect();
    await test.time.advance(60_000).finally(() => connection.release());
    expect(warn.mock.calls).toEqual([[expect.stringContaining('the database of an outbox does not respond')]]);
    warn.mockRestore();
  });

  it('idle times out while the test holds the only connection', async () => {
    const connection = await pool.connect();
    const waiting = test.idle({ timeoutMs: 200 }).finally(() => connection.release());
    await expect(waiting).rejects.toThrow('the database of an outbox does not respond');
  });
});
