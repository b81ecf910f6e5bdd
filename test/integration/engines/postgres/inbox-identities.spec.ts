import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, type BusOptions, type Message, Reject, json, queue, topic } from '@trunkline/bus';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresInbox, PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';

const Orders = topic('orders', json<number>());
const upTo = (count: number) => [...Array(count).keys()];

describeUnless(whyLeftOut('postgresql'), 'the inbox skips only real duplicates', () => {
  let server: PostgresServer;
  let pool: pg.Pool;
  let store: MemoryStore;
  let logged: string[];
  const opened: { close(): Promise<unknown> }[] = [];
  beforeAll(async () => {
    server = await startPostgres();
    pool = new pg.Pool({ connectionString: server.url });
  });
  beforeEach(async () => {
    [store, logged] = [new MemoryStore(), []];
    await pool.query('DROP TABLE IF EXISTS trunkline_inbox, effects; CREATE TABLE effects (service text, id int)');
    await pool.query(new PostgresInbox({ transaction: pgTransactions(pool) }).definition);
  });
  afterEach(async () => {
    for (const each of opened.splice(0).toReversed()) await each.close();
  });
  afterAll(async () => {
    await pool?.end();
    await server?.close();
  });

  function deploy(service: string, options: Partial<BusOptions> = {}, database = pool) {
    const lines = logged; // A closed bus of an earlier test may still log.
    const log = (text: string) => void lines.push(text);
    const logger = { ...silentLogger, warn: log, error: log, child: () => logger };
    const engine = memory({ store });
    const inbox = new PostgresInbox({ transaction: pgTransactions<pg.PoolClient>(database), logger });
    const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom, logger, ...options });
    opened.push(inbox, bus);
    const insert = async (sql: pg.PoolClient, id: number) =>
      void (await sql.query('INSERT INTO effects VALUES ($1, $2)', [service, id]));
    const once = async (id: number, message: Message, name = 'orders') =>
      void (await inbox.once(name, message, (sql) => insert(sql, id)));
    const inBatch = async (ids: readonly number[], messages: readonly Message[]) =>
      void (await inbox.once('orders', messages, async (sql, _, indexes) => {
        for (const index of indexes) await insert(sql, ids[index]!);
      }));
    return { bus, engine, inbox, once, inBatch };
  }
  const effects = async (service: string): Promise<number[]> =>
    (await pool.query('SELECT id FROM effects WHERE service = $1 ORDER BY id', [service])).rows.map(({ id }) => id);
  const recorded = (service: string, count: number) =>
    until(`${service} has ${count} effects`, async () => (await effects(service)).length === count);

  it('runs each job that dedupeMs has accepted from the outbox, and one of those with dedupeMs: 0', async () => {
    const Invoices = queue('invoices', json<number>());
    const { bus, inBatch } = deploy('billing');
    const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool) });
    opened.push(outbox);
    await pool.query(outbox.definition);
    const handler = bus.work(Invoices, inBatch, { batch: { size: 10 } });
    await bus.start();
    for (const id of upTo(3)) {
      await outbox.publish(pool, Invoices, id, { key: `customer ${id}`, dedupeId: 'march', dedupeMs: 60_000 });
      await outbox.publish(pool, Invoices, 9, { key: `customer ${id}`, dedupeId: 'april', dedupeMs: 0 });
    }
    outbox.start();
    await until('all are finished', () => handler.health().handled === 6);
    expect(await effects('billing')).toEqual([0, 1, 2, 9]);
  });

  it.each([Orders, Orders.eventKind('placed', json<number>())])(
    'runs each record that inherits its id once, also after a redrive (%#)',
    async (source) => {
      const Lines = topic('lines', json<number>(), { partitions: 1 });
      const { bus, engine, once } = deploy('stock');
      let isBroken = true;
      const handler = bus.subscribe(Lines, async (line, message) => {
        await once(line, message);
        if (line === 1 && isBroken) throw new Reject('a later step fails');
      });
      await bus.start();
      const { headers } = (await bus.prepared.create(source, 7)).message;
      await engine.publish([0, 1, 2, 0].map((line) => ({ channel: 'lines', value: utf8(`${line}`), headers })));
      await until('all are finished', () => handler.health().handled + handler.health().deadLettered === 4);
      isBroken = false;
      await bus.deadLetters('lines.stock').redrive();
      await until('the redriven line is finished', () => handler.health().handled === 4);
      expect(await effects('stock')).toEqual([0, 1, 2]);
    },
  );

  describe('with one name in two services', () => {
    async function startBilling(database = pool) {
      const billing = deploy('billing', {}, database);
      billing.bus.subscribe(Orders, billing.once, { retry: { attempts: 1 } });
      await billing.bus.start();
      await Promise.all(upTo(20).map((id) => billing.bus.publish(Orders, id, { key: `${id}` })));
      await recorded('billing', 20);
      return billing;
    }
    const blocked = (bus: Bus) =>
      until('health names the owner', () =>
        /name .*orders.* the service billing.*groupService/.test(JSON.stringify(bus.health())),
      );

    it.each(['once', 'batch'])('makes the second wait until it has its own name: %s', async (style) => {
      await startBilling();
      const { bus, once, inBatch } = deploy('shipping');
      const options = { from: 'earliest', retry: { attempts: 1 } } as const;
      const handler =
        style === 'batch'
          ? bus.subscribe(Orders, inBatch, { ...options, batch: { size: 5 } })
          : bus.subscribe(Orders, once, options);
      await bus.start();
      await blocked(bus);
      await until('each event has been retried', () => handler.health().retried > 20);
      expect(handler.health()).toMatchObject({ handled: 0, deadLettered: 0 });
      await bus.close();

      const fixed = deploy('shipping');
      fixed.bus.subscribe(Orders, (id, message) => fixed.once(id, message, 'shipping.orders'), options);
      await fixed.bus.start();
      await recorded('shipping', 20);
    });

    it('keeps the owner after the cleanup has deleted its entries', async () => {
      await (await startBilling()).bus.close();
      await pool.query(`UPDATE trunkline_inbox SET handled_at = handled_at - interval '5 years'`);
      const { bus, once } = deploy('shipping');
      bus.subscribe(topic('parcels', json<number>()), once);
      await bus.start();
      await bus.publish(topic('parcels', json<number>()), 1);
      const expired = `SELECT 1 FROM trunkline_inbox WHERE handled_at < now() - interval '1 year'`;
      await until('the cleanup has run', async () => (await pool.query(expired)).rowCount === 0);
      bus.subscribe(Orders, once, { from: 'earliest' });
      await blocked(bus);
    });

    it.each(['bus', 'handler'])('accepts a rename with the groupService of the %s', async (place) => {
      await (await startBilling()).bus.close();
      const old = { groupService: 'billing' };
      const { bus, once } = deploy('finance', place === 'bus' ? old : {});
      bus.subscribe(Orders, once, { timeoutMs: 60_000, ...(place === 'handler' && old) });
      await bus.start();
      await bus.publish(Orders, 20);
      await recorded('finance', 1);
      expect(logged).toEqual([]);
    });

    it('accepts the handlers of different kinds, and the workers of one queue', async () => {
      const Jobs = queue('jobs', json<number>());
      const kinds = ['shipped', 'paid'].map((name) => Orders.eventKind(name, json<number>()));
      for (const [id, kind] of kinds.entries()) {
        const { bus, once } = deploy(kind.kindName);
        bus.subscribe(kind, once);
        bus.work(Jobs, once);
        await bus.start();
        await Promise.all([bus.publish(kind, id), bus.enqueue(Jobs, id)]);
        await recorded(kind.kindName, 2);
        await bus.close();
      }
      expect(logged).toEqual([]);
    });

    it.each(['repeatable\\ read', 'serializable'])('fails none of the first concurrent events at %s', async (level) => {
      const strict = new pg.Pool({
        connectionString: server.url,
        options: `-c default_transaction_isolation=${level}`,
      });
      opened.push({ close: () => strict.end() });
      await Promise.all(upTo(10).map(() => strict.query('SELECT pg_sleep(0.01)'))); // Opens the connections.
      await startBilling(strict);
      expect(logged).toEqual([]);
    });
  });
});
