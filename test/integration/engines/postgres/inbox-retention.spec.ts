import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, type Message, Reject, fixed, json, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { VirtualClock, nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresInbox, type Transaction, pgTransactions } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';

const DAY_MS = 86_400_000;
const messageOf = (id: string, timestampMs: number) =>
  ({ id, timestampMs, attempt: 1, header: () => undefined }) as unknown as Message;

describeUnless(whyLeftOut('postgresql'), 'the inbox keeps the entries of messages that can return', () => {
  let server: PostgresServer;
  let pool: pg.Pool;
  let bus: Bus;
  beforeAll(async () => {
    server = await startPostgres();
    pool = new pg.Pool({ connectionString: server.url });
  });
  beforeEach(async () => {
    bus = new Bus({ service: 'billing', engine: memory(), clock: nodeClock, random: nodeRandom, logger: silentLogger });
    await pool.query('DROP TABLE IF EXISTS trunkline_inbox; DROP SCHEMA IF EXISTS acme CASCADE');
    await pool.query(new PostgresInbox({ transaction: pgTransactions(pool) }).definition);
  });
  afterEach(() => bus.close());
  afterAll(async () => {
    await pool?.end();
    await server?.close();
  });

  const age = (days: number) =>
    pool.query(`UPDATE trunkline_inbox SET handled_at = handled_at - $1 * interval '1 day'`, [days]);
  const count = async (condition = `id NOT LIKE 'owner:%'`, table = 'trunkline_inbox') =>
    (await pool.query(`SELECT 1 FROM ${table} WHERE ${condition}`)).rowCount;
  const KEPT = `handled_at BETWEEN now() + interval '1 year' AND now() + interval '2 years'`;
  /** Handles one message in a new process, and waits for its cleanup. */
  async function handleAlone(name: string, message = messageOf(nodeRandom.uuid(), Date.now())) {
    const inbox = new PostgresInbox({ transaction: pgTransactions(pool) });
    return await inbox.once(name, message, async () => {}).finally(() => inbox.close());
  }

  describe('a dead letter', () => {
    const Orders = topic('orders', json<number>());
    const Jobs = queue('jobs', json<number>());

    it.each(['event', 'job', 'batch'])('is not booked again by a redrive after a year: %s', async (style) => {
      const inbox = new PostgresInbox({ transaction: pgTransactions(pool) });
      const [booked, mailed]: [number[], number[]] = [[], []];
      let isMailDown = true;
      const handleAll = async (ids: readonly number[], messages: readonly Message[]) => {
        await inbox.once('book', messages, async (_, __, fresh) => void booked.push(...fresh.map((at) => ids[at]!)));
        if (isMailDown && ids.some((id) => id < 20)) throw new Error('the mail server is down');
        mailed.push(...ids);
      };
      const handle = (id: number, message: Message) => handleAll([id], [message]);
      const options = { retry: { attempts: 2, backoff: fixed(1) } };
      if (style === 'job') bus.work(Jobs, handle, options);
      else if (style === 'event') bus.subscribe(Orders, handle, options);
      else bus.subscribe(Orders, handleAll, { ...options, batch: { size: 5 } });
      await bus.start();
      for (let id = 0; id < 25; id++) await (style === 'job' ? bus.enqueue(Jobs, id) : bus.publish(Orders, id));
      await until('all have ended', () => bus.health().lanes[0]!.deadLettered === 20 && mailed.length === 5);
      await inbox.close();
      await age(366);
      await handleAlone('book');
      const entries = await count();
      isMailDown = false;
      await bus.deadLetters(style === 'job' ? 'jobs.workers' : 'orders.billing').redrive();
      await until('all are mailed', () => mailed.length === 25);
      expect({ bookings: booked.length, entries }).toEqual({ bookings: 25, entries: 21 });
    });

    it('waits for the database, without another run, and uses the async context of its handler', async () => {
      await pool.query('CREATE SCHEMA acme; CREATE TABLE acme.trunkline_inbox (LIKE trunkline_inbox INCLUDING ALL)');
      const tenant = new AsyncLocalStorage<string>();
      let [isDown, runs] = [false, 0];
      const transaction: Transaction = (run) =>
        pgTransactions(pool)(async (sql) => {
          if (isDown) throw new Error('connection refused');
          await sql.query(`SET LOCAL search_path = ${tenant.getStore() ?? 'public'}`, []);
          return await run(sql);
        });
      const inbox = new PostgresInbox({ transaction });
      const worker = bus.work(Jobs, async (_, message) => {
        runs += 1;
        await tenant.run('acme', () => inbox.once('book', message, async () => {}));
        isDown = true;
        throw new Reject('no such address');
      });
      await bus.start();
      await bus.enqueue(Jobs, 1);
      await until('health has the cause', () => /inbox.*connection refused/.test(worker.health().reason ?? ''));
      const lettersInOutage = worker.health().deadLettered;
      isDown = false;
      await until('the dead letter is written', () => worker.health().deadLettered === 1);
      await inbox.close();
      const kept = await count(KEPT, 'acme.trunkline_inbox');
      expect({ lettersInOutage, runs, kept }).toEqual({ lettersInOutage: 0, runs: 1, kept: 1 });
    });
  });

  describe('the cleanup', () => {
    const passEnded = () =>
      until('the pool is idle', () => pool.waitingCount === 0 && pool.idleCount === pool.totalCount);

    it('leaves the name of a stopped service, also while that catches up', async () => {
      const unacknowledged = ['a', 'b'].map((id) => messageOf(id, Date.now() - 10 * DAY_MS));
      for (const message of unacknowledged) await handleAlone('billing', message);
      await age(10);
      await handleAlone('shipping');
      const ranAgain = [];
      for (const message of unacknowledged) ranAgain.push(await handleAlone('billing', message));
      await handleAlone('billing');
      expect({ ranAgain, left: await count(`id IN ('a', 'b')`) }).toEqual({ ranAgain: [false, false], left: 0 });
    });

    it('starts after ten minutes for a name whose messages are always old', async () => {
      await handleAlone('backfill');
      await age(10);
      const clock = new VirtualClock(Date.now());
      const inbox = new PostgresInbox({ transaction: pgTransactions(pool), clock });
      await inbox.once('backfill', messageOf('first', 0), async () => {});
      await passEnded();
      clock.advance(600_000);
      const before = await count();
      await inbox.once('backfill', messageOf('second', 0), async () => {});
      await inbox.close();
      expect({ before, after: await count() }).toEqual({ before: 2, after: 2 });
    });

    /** Handles messages of these names and ages in a process that lives for under ten minutes. */
    async function runBriefly(...messages: [name: string, ageMs: number][]) {
      const inbox = new PostgresInbox({ transaction: pgTransactions(pool) });
      for (const [name, ageMs] of messages) {
        await inbox.once(name, messageOf(nodeRandom.uuid(), Date.now() - ageMs), async () => {});
        await passEnded();
      }
      await inbox.close();
    }
    const EXPIRED = `handled_at < now() - interval '7 days'`;

    it('runs in a short process that works off the backlog of an hour', async () => {
      await handleAlone('billing');
      await age(10);
      await runBriefly(['billing', 3_600_000], ['billing', 0]);
      expect(await count(EXPIRED)).toBe(0);
    });

    it('covers every name of a short process', async () => {
      for (const name of ['billing', 'shipping']) await handleAlone(name);
      await age(10);
      await runBriefly(['billing', 0], ['shipping', 0]);
      expect(await count(EXPIRED)).toBe(0);
    });

    it('waits after a long stop, although one partition has caught up', async () => {
      await handleAlone('billing');
      await age(10);
      await runBriefly(['billing', 10 * DAY_MS], ['billing', 0]);
      expect(await count(EXPIRED)).toBe(1);
    });

    it('bounds the table of a short process that never catches up', async () => {
      await handleAlone('billing');
      await age(381);
      await runBriefly(['billing', 3_600_000]);
      expect(await count(EXPIRED)).toBe(0);
    });

    it.each([
      [370, 1],
      [381, 0],
    ])('leaves, %d days after a name was retired, %d of its entries', async (days, left) => {
      await handleAlone('retired');
      await age(days);
      await handleAlone('billing');
      expect(await count(`handler = 'retired'`)).toBe(left);
    });
  });
});
