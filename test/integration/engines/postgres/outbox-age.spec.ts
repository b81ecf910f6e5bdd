import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Test } from '@nestjs/testing';
import { combined } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { Bus, TrunklineHealthIndicator, TrunklineModule } from '@trunkline/nest';
import { nodeClock } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';
import { register } from 'prom-client';
import { Database, Events } from './outbox-option-fixture.js';

describeUnless(whyLeftOut('postgresql'), 'the age of the oldest waiting row', () => {
  const db = new Database();

  async function start(engine = memory() as never, pool = db.pool) {
    const imports = [TrunklineModule.forRoot({ service: 'shop', engine })];
    const app = await (await Test.createTestingModule({ imports }).compile()).init();
    const [bus, indicator] = [app.get(Bus), app.get(TrunklineHealthIndicator)];
    let skippedMs = 0;
    const monotonicMs = () => nodeClock.monotonicMs() + skippedMs;
    const clock = { nowMs: () => nodeClock.nowMs(), after: nodeClock.after.bind(nodeClock), monotonicMs } as never;
    const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool), pollMs: 10, clock });
    db.open.push(app, outbox);
    const ageMs = () => bus.health().outboxWaitingMs!;
    const pass = (ms: number) => {
      skippedMs += ms;
      return until('the age has grown', () => ageMs() >= skippedMs);
    };
    const status = async (options = {}) => (await indicator.check('bus', options))['bus']!.status;
    return { outbox, ageMs, pass, status };
  }

  async function metric() {
    return /^trunkline_outbox_oldest_waiting_seconds\{.*\} (.*)$/m.exec(await register.metrics())?.[1];
  }

  it.each([
    ['one server', () => memory()],
    ['two servers', () => combined({ topics: memory(), rest: memory() })],
  ])('counts from when it was first seen, and limits health, with %s', async (_, engine) => {
    const { outbox, ageMs, pass, status } = await start(engine() as never);
    const release = await db.holdRelayLock();
    await outbox.publish(db.pool, Events, 'a');
    await db.pool.query(`UPDATE trunkline_outbox SET written_at = now() - interval '1 day'`);
    expect(await metric()).toBeUndefined();
    outbox.start();
    await until('the row is seen', () => ageMs() > 0);

    await pass(240_000);
    expect(Number(await metric())).toBeGreaterThanOrEqual(240);
    expect({
      byDefault: await status(),
      number: await status({ stalledAfterMs: 60_000 }),
      function: await status({ stalledAfterMs: () => 60_000 }),
    }).toEqual({ byDefault: 'up', number: 'down', function: 'up' });
    await pass(60_000);
    expect({
      byDefault: await status(),
      number: await status({ stalledAfterMs: Infinity }),
      function: await status({ stalledAfterMs: () => Infinity }),
    }).toEqual({ byDefault: 'down', number: 'up', function: 'down' });

    await release();
    await until('the age is 0', async () => (await metric()) === '0');
    expect(await status()).toBe('up');
  });

  it('grows while the relay gets no connection', async () => {
    const pool = new pg.Pool({ connectionString: db.server.url, max: 1 });
    db.open.push({ close: () => pool.end() });
    const { outbox, pass, status } = await start(undefined, pool);
    const connection = await pool.connect();
    outbox.start();
    try {
      await pass(301_000);
      expect(await status()).toBe('down');
    } finally {
      connection.release();
    }
    await until('health is up', async () => (await status()) === 'up');
  });
});
