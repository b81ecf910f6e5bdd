import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { BatchFailed, Bus, type Message, Reject, json, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { PostgresInbox, type Transaction, pgTransactions } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';

/** The table and the claim statement of version 0.1.0. */
const RELEASED = {
  definition: `CREATE TABLE IF NOT EXISTS trunkline_inbox (
    handler text NOT NULL, id text NOT NULL, handled_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (handler, id))`,
  claim: `INSERT INTO trunkline_inbox (handler, id) VALUES ('stock', $1) ON CONFLICT DO NOTHING RETURNING id`,
};

function messageOf(id: string, source?: string): Message {
  const headers: Record<string, string | undefined> = { ce_id: id, ce_source: source };
  return { id, attempt: 1, header: (name: string) => headers[name] } as unknown as Message;
}

describeUnless(whyLeftOut('postgresql'), 'the inbox table', () => {
  let server: PostgresServer;
  let pool: pg.Pool;
  beforeAll(async () => {
    server = await startPostgres();
    pool = new pg.Pool({ connectionString: server.url });
  });
  afterEach(async () => {
    await until('the cleanup has ended', () => pool.waitingCount === 0 && pool.idleCount === pool.totalCount);
    await pool.query('DROP TABLE IF EXISTS trunkline_inbox');
  });
  afterAll(async () => {
    await pool?.end();
    await server?.close();
  });

  function createInbox(database = pool) {
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_: string, fields = {}) => void warnings.push(JSON.stringify(fields)) };
    const inbox = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(database), logger });
    const once = (id: string, source?: string) => inbox.once('stock', messageOf(id, source), async () => {});
    return { close: () => inbox.close(), definition: inbox.definition, once, warnings };
  }
  const addExpired = (count: number) =>
    pool.query(
      `INSERT INTO trunkline_inbox SELECT 'stock', 'old-' || n, now() - interval '8 days' FROM generate_series(1, $1) n`,
      [count],
    );
  const ids = async () =>
    (await pool.query(`SELECT id FROM trunkline_inbox WHERE id NOT LIKE 'owner:%' LIMIT 5`)).rows.map(({ id }) => id);
  const cleanedUp = () => until('only one entry is left', async () => (await ids()).length === 1);
  const timeIndexes = async () =>
    (await pool.query(`SELECT 1 FROM pg_indexes WHERE indexdef LIKE '%trunkline_inbox USING btree (handled_at%'`))
      .rowCount;
  const releasedClaim = async (id: string, database: pg.Pool | pg.PoolClient = pool) =>
    (await database.query(RELEASED.claim, [id])).rowCount === 1;

  describe('with a batch', () => {
    async function createBatchInbox() {
      const inbox = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(pool) });
      await pool.query(inbox.definition);
      /** Resolves with the indexes of the new messages, or undefined if the callback did not run. */
      const once = async (messages: readonly Message[]) => {
        let found: readonly number[] | undefined;
        const hasRun = await inbox.once('stock', messages, async (_, fresh, indexes) => {
          expect(indexes.map((index) => messages[index])).toEqual(fresh);
          found = indexes;
        });
        expect(hasRun).toBe(found !== undefined);
        return found;
      };
      return { inbox, once };
    }
    const batchOf = (...names: string[]) => names.map((id) => messageOf(id));

    it('passes each new message once, and shares its entries with single calls and 0.1.0', async () => {
      const { inbox, once } = await createBatchInbox();
      await inbox.once('stock', messageOf('single'), async () => {});
      await releasedClaim('released');
      const unusual = ['"\\{é}\n', 'nul\0', 'x'.repeat(9_000), '\ud800'];
      expect(await once(batchOf('z', 'single', 'a', 'z', 'released', ...unusual))).toEqual([0, 2, 5, 6, 7, 8]);
      expect(await once(batchOf('a', ...unusual))).toBeUndefined();
      expect(await once([])).toBeUndefined();
      expect(await inbox.once('stock', messageOf('z'), async () => {})).toBe(false);
      expect(await releasedClaim('a')).toBe(false);
    });

    it('tells the sources of foreign CloudEvents apart', async () => {
      const { once } = await createBatchInbox();
      const from = (...sources: string[]) => sources.map((source) => messageOf('1', source));
      expect(await once([...from('/billing', '/crm', '/billing'), messageOf('2', '/crm')])).toEqual([0, 1, 3]);
      expect(await once([...from('/crm', '/shop', '/billing'), messageOf('2', '/crm')])).toEqual([1]);
    });

    it('gives each message to one of the batches that overlap in any order', async () => {
      const { once } = await createBatchInbox();
      const batch = batchOf(...Array.from({ length: 5_000 }, (_, index) => `id-${index}`));
      const found = await Promise.all([batch, batch.toReversed(), batch, batch.toReversed()].map(once));
      expect(found.flatMap((indexes) => indexes ?? [])).toHaveLength(5_000);
    });

    it('fails as a whole, even if the callback blames one message or swallows an error', async () => {
      const { inbox, once } = await createBatchInbox();
      const batch = batchOf('a', 'b');
      const partial = inbox.once('stock', batch, () => Promise.reject(new BatchFailed(new Map([[0, new Error()]]))));
      await expect(partial).rejects.toMatchObject({ code: 'HANDLER_FAILED', cause: expect.any(BatchFailed) });
      const swallowed = inbox.once('stock', batch, async (sql) => void (await sql.query('SELECT 1/0').catch(() => {})));
      await expect(swallowed).rejects.toThrow('rolled back');
      expect(await once(batch)).toEqual([0, 1]);
    });

    it('commits the other events if the callback rejects one', async () => {
      const { inbox } = await createBatchInbox();
      const bus = new Bus({ service: 'stock', engine: memory(), clock: nodeClock, random: nodeRandom });
      const Lines = topic('lines', json<number>(), { partitions: 1 });
      const count = async (lines: number[], messages: Message[]) =>
        void (await inbox.once('stock', messages, async () => {
          if (lines.includes(2)) throw new Reject('unknown product');
        }));
      const handler = bus.subscribe(Lines, count, { batch: { size: 4 } });
      await bus.start();
      await Promise.all([0, 1, 2, 3].map((line) => bus.publish(Lines, line)));
      const ended = () => handler.health().handled + handler.health().deadLettered;
      await until('all have ended', () => ended() === 4).finally(() => bus.close());
      expect({ rows: (await ids()).length, dead: handler.health().deadLettered }).toEqual({ rows: 3, dead: 1 });
    });
  });

  it('treats an empty id or source as absent, and has the bus count its duplicates', async () => {
    const inbox = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(pool) });
    await pool.query(inbox.definition);
    const engine = memory();
    const bus = new Bus({ service: 'stock', engine, clock: nodeClock, random: nodeRandom, logger: silentLogger });
    const handler = bus.subscribe(topic('lines', json(), { partitions: 1 }), async (_, message) => {
      await inbox.once('stock', message, async () => {});
    });
    await bus.start();
    for (const id of ['', '', 'a', 'a']) {
      const headers = new Map(Object.entries({ ce_id: utf8(id), ce_source: utf8('') }));
      await engine.publish([{ channel: 'lines', value: utf8('1'), headers }]);
    }
    await until('all are handled', () => handler.health().handled === 4).finally(() => bus.close());
    const { rows } = await pool.query(`SELECT id FROM trunkline_inbox WHERE id NOT SIMILAR TO '(lines/0/_@|owner:)%'`);
    expect(new Set(rows.map(({ id }) => id))).toEqual(new Set(['lines/0/0', 'lines/0/1', 'a']));
    expect(handler.health().duplicates).toBe(1);
  });

  describe.each([undefined, '/billing'])('events without an id, whose source is %s', (source) => {
    const POSITION = 'lines/0/7';
    async function once(timestampMs: number): Promise<boolean> {
      const header = (name: string) => (name === 'ce_source' ? source : undefined);
      const message = { id: POSITION, channel: 'lines', partition: 0, offset: 7, timestampMs, header } as Message;
      const inbox = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(pool) });
      return await inbox.once('stock', message, async () => {}).finally(() => inbox.close());
    }

    it('are each handled once when a re-created topic uses their position again', async () => {
      await pool.query(createInbox().definition);
      for (const timestampMs of [2_000, 3_000, 1_000]) {
        const results = await Promise.all([once(timestampMs), once(timestampMs), once(timestampMs)]);
        expect(results.filter(Boolean)).toHaveLength(1);
      }
      expect([await once(1_000), await once(2_000), await once(3_000)]).toEqual([false, false, false]);
    });

    it('are not repeated after an upgrade, whatever their timestamp', async () => {
      await pool.query(RELEASED.definition);
      await createInbox().once(POSITION, source); // The entries of 0.4.0.
      expect(await once(Date.now() + 86_400_000)).toBe(false);
    });

    it('are not repeated after a rollback, once the earlier event of their position has expired', async () => {
      await pool.query(RELEASED.definition);
      const age = () => pool.query(`UPDATE trunkline_inbox SET handled_at = handled_at - interval '4 days'`);
      await once(1_000).then(age);
      await once(2_000).then(age);
      await once(2_000); // Its cleanup deletes the expired entries.
      expect([await releasedClaim(POSITION), await createInbox().once(POSITION, source)]).toEqual([false, false]);
    });
  });

  describe('cleanup', () => {
    it.each([
      [35 * 86_400_000, 41, 1],
      [35 * 86_400_000, 43, 0],
      [Number.MAX_SAFE_INTEGER, 36_000, 1],
    ])(
      'in another process, with a topic of %d ms and after %d days, leaves %d entries',
      async (retentionMs, days, left) => {
        const inbox = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(pool) });
        await pool.query(inbox.definition);
        const bus = new Bus({ service: 'usage', engine: memory(), clock: nodeClock, random: nodeRandom });
        const Events = topic('events', json(), { retentionMs });
        const handler = bus.subscribe(
          Events,
          async (_, message) => void (await inbox.once('usage', message, async () => {})),
        );
        await bus.start();
        await bus.publish(Events, 1);
        await until('it is handled', () => handler.health().handled === 1).finally(() => bus.close());
        await inbox.close();
        await pool.query(`UPDATE trunkline_inbox SET handled_at = handled_at - $1 * interval '1 day'`, [days]);
        const other = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(pool) });
        await other.once('usage', messageOf('new'), async () => {}).finally(() => other.close());
        expect((await pool.query(`SELECT 1 FROM trunkline_inbox WHERE id NOT SIMILAR TO 'new|owner:%'`)).rowCount).toBe(
          left,
        );
      },
    );

    it('deletes every expired entry of a new table, which has an index for it', async () => {
      const { definition, once } = createInbox();
      await pool.query(definition);
      expect(await timeIndexes()).toBe(1);
      await addExpired(20_001);
      await once('new');
      await cleanedUp();
      expect(await ids()).toEqual(['new']);
      expect(await timeIndexes()).toBe(1);
      expect([await releasedClaim('new'), await releasedClaim('other')]).toEqual([false, true]);
    });

    it('runs outside the context of its caller', async () => {
      const caller = new AsyncLocalStorage<string>();
      const contexts = new Set<string | undefined>();
      const transaction: Transaction = (run) => {
        contexts.add(caller.getStore());
        return pgTransactions<pg.PoolClient>(pool)(run);
      };
      const inbox = new PostgresInbox({ transaction });
      await pool.query(inbox.definition);
      await addExpired(3);
      await caller.run('request', () => inbox.once('stock', messageOf('new'), async () => {}));
      await cleanedUp();
      expect([...contexts]).toEqual(['request', undefined]);
      expect(await ids()).toEqual(['new']);
    });

    it('stops after the current batch when the inbox is closed', async () => {
      const { definition, once, close } = createInbox();
      await pool.query(definition);
      await addExpired(10_002);
      await once('new');
      await close();
      expect(pool.idleCount).toBe(pool.totalCount);
      expect(await ids()).toHaveLength(3);
    });

    it('adds the index to a table of 0.1.0, once', async () => {
      await pool.query(RELEASED.definition);
      await addExpired(3);
      expect(await releasedClaim('handled')).toBe(true);
      const inboxes = [createInbox(), createInbox()];
      expect(await Promise.all(inboxes.map(({ once }) => once('handled')))).toEqual([false, false]);
      await cleanedUp();
      await until('the index exists', async () => (await timeIndexes()) === 1);
      expect([await releasedClaim('handled'), await releasedClaim('other')]).toEqual([false, true]);
    });

    it('does not wait for an open transaction of another process to add the index', async () => {
      await pool.query(RELEASED.definition);
      await addExpired(3);
      const other = await pool.connect();
      try {
        await other.query('BEGIN');
        await releasedClaim('running', other);
        const { once, warnings } = createInbox();
        await once('new');
        await cleanedUp();
        expect(warnings).toEqual([expect.stringContaining('lock timeout')]);
      } finally {
        other.release(true);
      }
    });

    it('works without the index for a role that may not create it, and logs the statement', async () => {
      await pool.query(RELEASED.definition);
      await pool.query('CREATE ROLE app LOGIN; GRANT SELECT, INSERT, DELETE ON trunkline_inbox TO app');
      await addExpired(10_001);
      const restricted = new pg.Pool({ connectionString: server.url.replace('postgres@', 'app@') });
      try {
        const { once, warnings } = createInbox(restricted);
        await once('new');
        await cleanedUp();
        expect(warnings).toEqual([expect.stringContaining('must be owner')]);
        await pool.query(JSON.parse(warnings[0]!).statement);
        expect(await timeIndexes()).toBe(1);
      } finally {
        await restricted.end();
      }
    });
  });

  describe('events of different sources with the same id', () => {
    it('are each handled once', async () => {
      const { definition, once } = createInbox();
      await pool.query(definition);
      const sources = ['/billing', '/shipping', '/billing', '/shipping'];
      const results = await Promise.all(sources.map((source) => once('1', source)));
      expect([results[0] !== results[2], results[1] !== results[3]]).toEqual([true, true]);
      expect([await once('1', '/billing'), await once('1', '/crm')]).toEqual([false, true]);
    });

    it('are not repeated if 0.1.0 has stored their id', async () => {
      await pool.query(RELEASED.definition);
      const { once } = createInbox();
      expect([await releasedClaim('1'), await once('1', '/billing')]).toEqual([true, false]);
    });
  });
});
