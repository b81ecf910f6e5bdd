import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { Bus, type Message } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresInbox, PostgresOutbox, type Sql, type Transaction, pgTransactions } from '@trunkline/postgres';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';
import { Database, Events } from './outbox-option-fixture.js';

const LEVEL = `current_setting('transaction_isolation')`;
const ignore = () => {};
async function afterTick<In, Out>(run: (input: In) => Out, input: In) {
  await sleep(0);
  return await run(input);
}
const messageOf = (id: number) => ({ id: `m-${id}`, attempt: 1, header: () => undefined }) as unknown as Message;

describeUnless(whyLeftOut('postgresql'), "the settings of an application's sessions", () => {
  const db = new Database();
  const inboxOf = (bus: Bus) => busInternals(bus).outboxProviders.find((each) => each instanceof PostgresInbox)!;
  const outboxOf = (bus: Bus) => busInternals(bus).outboxProviders.find((each) => each instanceof PostgresOutbox)!;

  describe('with SERIALIZABLE as the default', () => {
    /** Resolves with a function that returns the levels at which rows have been deleted from the table. */
    async function setUp(table = 'trunkline_outbox') {
      await db.pool.end();
      const options = '-c default_transaction_isolation=serializable';
      db.pool = new pg.Pool({ connectionString: db.server.url, options });
      await db.pool.query(`CREATE TABLE levels (level text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
          BEGIN INSERT INTO levels VALUES (${LEVEL}); RETURN OLD; END $$;
        CREATE TRIGGER note BEFORE DELETE ON ${table} FOR EACH ROW EXECUTE FUNCTION note()`);
      return async () => (await db.pool.query('SELECT DISTINCT level FROM levels')).rows.map(({ level }) => level);
    }

    async function startExplicit(transaction: Transaction) {
      const bus = await db.startBus({ outbox: undefined as never });
      const outbox = new PostgresOutbox({ bus, transaction, logger: db.logger });
      db.open.push(outbox);
      await outbox.publish(db.pool, Events, 'a');
      outbox.start();
      return bus;
    }

    it('inbox.once keeps that level, and the relay lowers its own', async () => {
      const deletedAt = await setUp();
      const bus = await db.startBus();
      await inboxOf(bus).once('stock', messageOf(1), async () => {
        await bus.publish(Events, (await db.current()!.query(`SELECT ${LEVEL} AS level`)).rows[0].level);
      });
      expect(await db.events(bus)).toEqual(['serializable']);
      expect({ deletedAt: await deletedAt(), logged: db.logged }).toEqual({
        deletedAt: ['read committed'],
        logged: [],
      });
    });

    it('the inbox causes no serialization failures between unrelated messages', async () => {
      await setUp();
      const inbox = inboxOf(await db.startBus());
      // With these statistics, a query scans the whole table.
      await inbox.once('other', messageOf(0), async () => {});
      await db.pool.query('ANALYZE trunkline_inbox');
      const runs = Array.from({ length: 300 }, (_, id) => inbox.once('stock', messageOf(id), () => sleep(id % 7)));
      const failures = (await Promise.allSettled(runs)).filter(({ status }) => status === 'rejected');
      expect(failures.length).toBe(0);
    });

    it('inbox.once rejects if its handler has aborted or rolled back the transaction', async () => {
      await setUp();
      const inbox = inboxOf(await db.startBus());
      for (const statement of ['ROLLBACK', 'SELECT 1 / 0']) {
        const running = inbox.once('stock', messageOf(1), (sql) => sql.query(statement, []).then(ignore, ignore));
        await expect(running).rejects.toThrow('its transaction was rolled back');
      }
    });

    it("the inbox's cleanup lowers its level", async () => {
      const deletedAt = await setUp('trunkline_inbox');
      await db.pool.query(`INSERT INTO trunkline_inbox VALUES ('stock', 'old', now() - interval '8 days')`);
      await inboxOf(await db.startBus()).once('stock', messageOf(1), async () => {});
      await until('the entry is deleted', async () => (await db.count('trunkline_inbox')) === 1);
      expect(await deletedAt()).toEqual(['read committed']);
    });

    it('the relay of an explicit outbox lowers its level', async () => {
      const deletedAt = await setUp();
      expect(await db.events(await startExplicit(pgTransactions(db.pool)))).toEqual(['a']);
      expect(await deletedAt()).toEqual(['read committed']);
    });

    it('an explicit outbox that cannot lower its level warns once, and relays', async () => {
      await setUp();
      const afterQuery = <T>(run: (sql: Sql) => Promise<T>) =>
        pgTransactions(db.pool)((sql) => sql.query('SELECT 1', []).then(() => run(sql)));
      expect(await db.events(await startExplicit(afterQuery))).toEqual(['a']);
      expect(db.logged).toEqual([expect.stringContaining('cannot lower its isolation level')]);
    });
  });

  describe("with a tenant's search_path", () => {
    const createTenant = (definition = db.option().definition) =>
      db.pool.query(`DROP SCHEMA IF EXISTS tenant CASCADE; CREATE SCHEMA tenant;
        BEGIN; SET LOCAL search_path = tenant; ${definition}; COMMIT`);
    const asTenant = <T>(run: () => Promise<T>) =>
      db.commit(() => db.current()!.query('SET LOCAL search_path = tenant').then(run));

    it.each([
      ['has its own tables', undefined],
      ['has no tables', ''],
    ])("a send goes to the relay's table if the tenant %s", async (_, definition) => {
      await createTenant(definition);
      const bus = await db.startBus({
        sendInterceptors: [
          (next) => (exchange) => (exchange.payload === 'late' ? afterTick(next, exchange) : next(exchange)),
        ],
      });
      await asTenant(async () => {
        for (const payload of ['a', 'late']) await bus.publish(Events, payload, { key: 'k' });
      });
      await bus.publish(Events, 'direct', { key: 'k' });
      expect(await db.events(bus)).toEqual(['a', 'late', 'direct']);
    });

    it('the relay keeps its table if a pooled connection keeps that path', async () => {
      await createTenant();
      await db.pool.end();
      db.pool = new pg.Pool({ connectionString: db.server.url, max: 1 });
      const bus = await db.startBus();
      const release = await db.holdRelayLock();
      await db.commit(() => bus.publish(Events, 'a'));
      await db.pool.query('SET search_path = tenant');
      await outboxOf(bus).publish(db.pool, Events, 'of the tenant, at the same position');
      await release();
      await db.commit(() => bus.publish(Events, 'b'));
      await until('both are relayed', async () => (await db.count('public.trunkline_outbox')) === 0);
      expect(await db.count('tenant.trunkline_outbox')).toBe(1);
      await db.pool.query('RESET search_path');
      expect(await db.events(bus)).toEqual(['a', 'b']);
    });

    it("the inbox and outbox.publish use the tenant's tables", async () => {
      await createTenant();
      const bus = await db.startBus();
      const transaction: Transaction = (run) => asTenant(() => run(db.current()!));
      const tenantInbox = new PostgresInbox({ transaction });
      await tenantInbox.once('stock', messageOf(1), (sql) => outboxOf(bus).publish(sql, Events, 'a'));
      await tenantInbox.close();
      const [inbox, outbox] = [await db.count('tenant.trunkline_inbox'), await db.count('tenant.trunkline_outbox')];
      expect({ inbox, outbox }).toEqual({ inbox: 1, outbox: 1 });
    });

    it.each([
      ['is stored if its path has the table of the relay', db.commit, ['first', 'second']],
      ['is rejected if its path has another table', asTenant, ['second']],
    ])('a send from before the table is found %s', async (_, transaction, expected) => {
      await createTenant();
      const bus = new Bus({
        service: 'shop',
        engine: memory(),
        outbox: db.option(),
        clock: nodeClock,
        random: nodeRandom,
      });
      db.open.push(bus);
      const error = await transaction(() => bus.publish(Events, 'first')).catch(String);
      expect(error).toEqual(
        expected.includes('first') ? undefined : expect.stringContaining('tenant.trunkline_outbox'),
      );
      await asTenant(() => bus.publish(Events, 'second'));
      await bus.start();
      expect(await db.events(bus)).toEqual(expected);
    });
  });

  it('a role that is set for one transaction needs only the documented privileges', async () => {
    await db.pool.query(`CREATE ROLE writer; GRANT USAGE ON SCHEMA public TO writer;
      GRANT INSERT, SELECT (position) ON trunkline_outbox TO writer;
      GRANT USAGE ON SEQUENCE trunkline_outbox_position_seq TO writer`);
    const bus = await db.startBus();
    await db.commit(() =>
      db
        .current()!
        .query('SET LOCAL ROLE writer')
        .then(() => bus.publish(Events, 'a')),
    );
    expect(await db.events(bus)).toEqual(['a']);
  });

  it('a row is marked as rejected through a library that types strings as text', async () => {
    const typed = (sql: Sql): Sql => ({
      query: (text, parameters) =>
        sql.query(
          text.replaceAll(/\$(\d+)/g, (name, at) => (typeof parameters[at - 1] === 'string' ? `${name}::text` : name)),
          parameters,
        ),
    });
    const bus = await db.startBus({ outbox: db.option({ current: () => db.current() && typed(db.current()!) }) });
    await db.commit(async () => {
      await bus.publish(Events, 'too large');
      await db.current()!.query('UPDATE trunkline_outbox SET value = $1', [Buffer.alloc(2_000_000)]);
    });
    await until('the row is marked', async () => (await db.count('trunkline_outbox WHERE refused IS NOT NULL')) === 1);
    expect(db.logged).toEqual([expect.stringContaining('the engine rejected an outbox message')]);
  });
});
