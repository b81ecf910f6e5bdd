import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, type Sql, pgTransactions } from '@trunkline/postgres';
import {
  type PostgresServer,
  type RedisServer,
  describeUnless,
  startPostgres,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import pg from 'pg';

const Receipts = queue('receipts', json<number>());
const BACKLOG = 10_000;
const ROWS_READ = `SELECT seq_tup_read + idx_tup_fetch AS rows FROM pg_stat_xact_user_tables WHERE relname = 'trunkline_outbox'`;

describeUnless(
  whyLeftOut('postgresql') ?? whyLeftOut('redis-server'),
  'a relay beside the backlog of a neighbour',
  () => {
    let database: PostgresServer;
    let server: RedisServer;
    let pool: pg.Pool;
    const open: { close(): unknown }[] = [];
    beforeAll(async () => {
      [database, server] = await Promise.all([startPostgres(), startRedis()]);
      pool = new pg.Pool({ connectionString: database.url });
    });
    afterEach(async () => {
      for (const each of open.splice(0).toReversed()) await each.close();
      await pool.query('DROP TABLE IF EXISTS trunkline_outbox');
      server.cli('FLUSHALL');
    });
    afterAll(async () => {
      await pool?.end();
      await Promise.all([database?.close(), server?.close()]);
    });

    async function start(prefix: string) {
      const engine = redis({ url: server.url, prefix });
      const bus = new Bus({ service: prefix, engine, clock: nodeClock, random: nodeRandom });
      /** For each transaction of the relay, how many rows it has read. */
      const reads: number[] = [];
      const transaction = <T>(run: (sql: Sql) => Promise<T>) =>
        pgTransactions<pg.PoolClient>(pool)(async (sql) => {
          const count = async () => Number((await sql.query(ROWS_READ)).rows[0].rows);
          const [before, result] = [await count(), await run(sql)];
          reads.push((await count()) - before);
          return result;
        });
      const outbox = new PostgresOutbox({ bus, transaction, pollMs: 5 });
      const seen: number[] = [];
      bus.work(Receipts, (value) => void seen.push(value));
      open.push(bus, outbox);
      await pool.query(outbox.definition);
      await bus.start();
      const write = (value: number, sql: Sql = pool) => outbox.publish(sql, Receipts, value, { key: 'ada' });
      const poll = (count: number, from = reads.length) => until(`${count} polls`, () => reads.length >= from + count);
      return { bus, outbox, reads, seen, write, poll };
    }
    async function leaveBacklog(rows = BACKLOG) {
      const crm = await start('crm');
      await crm.write(-1);
      await crm.bus.close();
      await pool.query(`INSERT INTO trunkline_outbox (channel, value, headers)
      SELECT channel, value, headers FROM (TABLE trunkline_outbox ORDER BY position DESC LIMIT 1) AS last, generate_series(1, ${rows});
      ANALYZE trunkline_outbox`);
    }

    it('reads few rows in each poll and batch', async () => {
      await leaveBacklog();
      const { outbox, reads, seen, write, poll } = await start('shop');
      outbox.start();
      await poll(3);
      reads.length = 0;
      for (const value of [1, 2, 3]) await write(value).then(() => poll(2));
      await until('all have arrived', () => seen.length === 3);
      expect(Math.max(...reads)).toBeLessThan(BACKLOG / 10);
    });

    it('keeps the order of a row whose transaction commits after the backlog was searched', async () => {
      const { outbox, seen, write, poll } = await start('shop');
      await leaveBacklog();
      await pgTransactions<pg.PoolClient>(pool)(async (sql) => {
        await write(1, sql);
        await leaveBacklog();
        outbox.start();
        await poll(5);
        await write(2, sql);
      });
      await until('both have arrived', () => seen.length === 2);
      expect(seen).toEqual([1, 2]);
    });

    it('sends, in order, the rejected rows in the backlog that another process retries', async () => {
      const { outbox, seen, write, poll } = await start('shop');
      const values = [1, 2, 3];
      for (const value of values) await leaveBacklog(1_000).then(() => write(value));
      await leaveBacklog();
      await pool.query(`UPDATE trunkline_outbox SET refused = 'too large' WHERE value <> '-1'`);
      outbox.start();
      await poll(5);
      const other = await start('shop');
      await other.bus.close();
      await other.outbox.retryRefused();
      await until('all have arrived', () => seen.length === values.length);
      expect(seen).toEqual(values);
    });
  },
);
