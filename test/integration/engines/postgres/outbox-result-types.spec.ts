import { describe, expect, it } from '@jest/globals';
import { PostgresOutbox, type Sql, type Transaction, pgTransactions } from '@trunkline/postgres';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';
import { Database, Events, WAIT_MS } from './outbox-option-fixture.js';

const { BOOL, BYTEA, TEXT } = pg.types.builtins;

describeUnless(whyLeftOut('postgresql'), 'a library with its own parser', () => {
  const db = new Database();

  describe.each([
    ['boolean', BOOL, String],
    ['bytea', BYTEA, String],
    ['text', TEXT, (text: string) => Buffer.from(text)],
  ])('for %s', (type, id, parse) => {
    const types = { getTypeParser: (each: typeof id) => (each === id ? parse : pg.types.getTypeParser(each)) };
    const parsing = (client: pg.PoolClient): Sql => ({
      query: (text, values) => client.query({ text, values, types }),
    });
    const problem = expect.stringContaining(`must return ${type} as`);

    it('fails the start of the outbox option', async () => {
      const outbox = db.option({ current: () => db.current() && parsing(db.current()!) });
      await expect(db.startBus({ outbox })).rejects.toMatchObject({ code: 'MISUSE', message: problem });
    });

    it('stops the relay of a PostgresOutbox, which keeps its rows', async () => {
      const bus = await db.startBus({ outbox: undefined } as never);
      const transaction: Transaction = (run) => pgTransactions<pg.PoolClient>(db.pool)((sql) => run(parsing(sql)));
      const outbox = new PostgresOutbox({ bus, transaction });
      db.open.push(outbox);
      await outbox.publish(db.pool, Events, 'kept');
      outbox.start();
      await until('the relay has failed', () => outbox.lastError !== undefined, WAIT_MS);
      expect({ health: JSON.stringify(bus.health()), rows: await db.count() }).toEqual({ health: problem, rows: 1 });
    });
  });
});
