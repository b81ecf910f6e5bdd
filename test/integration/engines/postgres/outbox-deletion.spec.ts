import { expect, it } from '@jest/globals';
import type { Bus } from '@trunkline/bus';
import { PostgresOutbox, type Transaction, pgTransactions } from '@trunkline/postgres';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';
import { Database, Events, WAIT_MS } from './outbox-option-fixture.js';

const trigger = (kind: string, when: string, body: string) =>
  `CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ${body}; END';
  CREATE ${kind} keep ${when} FOR EACH ROW EXECUTE FUNCTION keep()`;
const SKIPPING_TRIGGER = trigger('TRIGGER', 'BEFORE DELETE ON trunkline_outbox', 'RETURN NULL');
const DROP_TRIGGER = 'DROP TRIGGER keep ON trunkline_outbox';

describeUnless(whyLeftOut('postgresql'), 'a relay that cannot delete its rows', () => {
  const db = new Database();

  /** The relay has a role of its own, with the usual privileges. */
  async function setUp() {
    await db.pool.query(`DROP ROLE IF EXISTS relay; CREATE ROLE relay LOGIN; GRANT USAGE ON SCHEMA public TO relay;
      GRANT SELECT, UPDATE, DELETE ON trunkline_outbox TO relay`);
    const pool = new pg.Pool({ connectionString: db.server.url.replace('postgres@', 'relay@') });
    let [commits, failures] = [0, 0];
    const transaction: Transaction = (run) =>
      pgTransactions(pool)(run).then(
        (result) => (commits++, result),
        (reason: unknown) => {
          failures++;
          throw reason;
        },
      );
    const bus = await db.startBus({ outbox: undefined as never });
    await bus.publish(Events, 'first');
    const outbox = new PostgresOutbox({ bus, transaction, pollMs: 10 });
    db.open.push({ close: () => pool.end() }, outbox);
    const failed = (count: number) => until(`${count} failures`, () => failures >= count, WAIT_MS);
    const committed = (count: number) => until(`${count} commits`, () => commits >= count, WAIT_MS);
    return { bus, outbox, failed, committed };
  }

  async function sent(bus: Bus) {
    const payloads: string[] = [];
    for await (const { payload } of bus.history(Events)) payloads.push(payload);
    return payloads.slice(1);
  }

  it.each([
    {
      cause: 'a missing privilege',
      begin: 'REVOKE DELETE ON trunkline_outbox FROM relay',
      end: 'GRANT DELETE ON trunkline_outbox TO relay',
      reason: 'permission denied',
      meanwhile: [],
    },
    {
      cause: 'row-level security',
      begin: `ALTER TABLE trunkline_outbox ENABLE ROW LEVEL SECURITY;
        CREATE POLICY reads ON trunkline_outbox FOR SELECT USING (true)`,
      end: 'CREATE POLICY deletes ON trunkline_outbox FOR DELETE USING (true)',
      reason: 'row-level security',
      meanwhile: [],
    },
    { cause: 'a trigger', begin: SKIPPING_TRIGGER, end: DROP_TRIGGER, reason: 'triggers', meanwhile: ['a', 'b'] },
    {
      cause: 'a failing commit',
      begin: trigger('CONSTRAINT TRIGGER', 'AFTER DELETE ON trunkline_outbox INITIALLY DEFERRED', `RAISE ''kept''`),
      end: DROP_TRIGGER,
      reason: 'kept',
      meanwhile: ['a', 'b'],
    },
  ])('because of $cause reports that, and sends each row once', async ({ begin, end, reason, meanwhile }) => {
    const { bus, outbox, failed } = await setUp();
    await db.pool.query(begin);
    for (const payload of ['a', 'b']) await outbox.publish(db.pool, Events, payload);
    outbox.start();
    await failed(4);
    expect(await sent(bus)).toEqual(meanwhile);
    expect(bus.health()).toMatchObject({ status: 'down', reason: expect.stringContaining(reason) });
    await outbox.publish(db.pool, Events, 'c');
    await db.pool.query(end);
    await db.relayed();
    expect(await sent(bus)).toEqual(['a', 'b', 'c']);
    await until('health is up', () => bus.health().status === 'up');
  });

  it('stays down while another instance has the lock, until that one has deleted them', async () => {
    const { bus, outbox, failed, committed } = await setUp();
    await db.pool.query('REVOKE DELETE ON trunkline_outbox FROM relay');
    for (const payload of ['a', 'b']) await outbox.publish(db.pool, Events, payload);
    outbox.start();
    await failed(1);
    await db.holdRelayLock();
    await committed(2);
    expect(bus.health()).toMatchObject({ status: 'down', reason: expect.stringContaining('permission denied') });
    await db.pool.query('DELETE FROM trunkline_outbox WHERE position = 1');
    await until('health is up', () => bus.health().status === 'up');
  });

  it('because it cannot mark a rejected one sends the others once', async () => {
    const { bus, outbox, failed } = await setUp();
    for (const payload of ['too large', 'a']) await outbox.publish(db.pool, Events, payload);
    await db.pool.query('UPDATE trunkline_outbox SET value = $1 WHERE position = 1', [Buffer.alloc(2_000_000)]);
    await db.pool.query('REVOKE UPDATE ON trunkline_outbox FROM relay');
    outbox.start();
    await failed(4);
    expect({ sent: await sent(bus), status: bus.health().status }).toEqual({ sent: ['a'], status: 'down' });
  });

  it('sends a new row that has the position of a sent one', async () => {
    const { bus, outbox, failed } = await setUp();
    await db.pool.query(SKIPPING_TRIGGER);
    await outbox.publish(db.pool, Events, 'a');
    outbox.start();
    await failed(1);
    await pgTransactions(db.pool)(async (sql) => {
      await sql.query(`${DROP_TRIGGER}; TRUNCATE trunkline_outbox RESTART IDENTITY`, []);
      await outbox.publish(sql, Events, 'b');
    });
    await db.relayed();
    expect(await sent(bus)).toEqual(['a', 'b']);
  });
});
