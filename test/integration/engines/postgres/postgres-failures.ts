import { setImmediate as nextTick } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, type Message, RetryLater, fixed, queue, text } from '@trunkline/bus';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresInbox, PostgresOutbox, type Sql, type Transaction } from '@trunkline/postgres';
import { type PostgresServer, startPostgres, until } from '@trunkline/test-support';
import pg from 'pg';

/** A single attempt: an error that counts against the job dead-letters it. */
const Book = queue('book', text(), { retry: { attempts: 1, backoff: fixed(1) } });
const message = { id: 'm-1', attempt: 1, header: () => undefined } as unknown as Message;

export interface Library {
  readonly transaction: Transaction;
  close(): Promise<void>;
}

export type Libraries = Record<string, (url: string, bus: Bus) => Promise<Library>>;

/** Tests the inbox and the outbox with aborted transactions, dropped connections and rejected logins, on each SQL library. */
export function describeFailedTransactions(libraries: Libraries): void {
  describe('failed PostgreSQL transactions', () => {
    let server: PostgresServer;
    let admin: pg.Client;
    beforeAll(async () => {
      server = await startPostgres();
      admin = new pg.Client({ connectionString: server.url });
      await admin.connect();
      await admin.query('CREATE ROLE shop SUPERUSER LOGIN');
      await admin.query('CREATE TABLE ledger (entry text UNIQUE DEFERRABLE INITIALLY DEFERRED)');
    });
    afterAll(async () => {
      await admin?.end();
      await server?.close();
    });

    const book = (sql: Sql, entry = 'a') => sql.query('INSERT INTO ledger VALUES ($1)', [entry]);
    const ledger = async () => (await admin.query('SELECT entry FROM ledger')).rows.map(({ entry }) => entry);
    const swallowError = (sql: Sql) => Promise.resolve(sql.query('SELECT 1 / 0', [])).catch(() => {});
    const dropConnections = () =>
      admin.query(`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'shop'`);

    describe.each(Object.keys(libraries))('%s', (name) => {
      let bus: Bus;
      let library: Library;
      let inbox: PostgresInbox;
      beforeEach(async () => {
        bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
        await admin.query('ALTER ROLE shop LOGIN');
        library = await libraries[name]!(server.url.replace('postgres@', 'shop@'), bus);
        inbox = new PostgresInbox({ transaction: library.transaction });
        await admin.query('DELETE FROM ledger; DROP TABLE IF EXISTS trunkline_inbox');
        await library.transaction((sql) => sql.query(inbox.definition, []));
      });
      afterEach(async () => {
        await bus.close();
        await inbox.close();
        await library.close();
      });

      it('once() rejects when the handler swallowed an SQL error, and runs it again', async () => {
        const swallowing = inbox.once('books', message, async (sql) => {
          await book(sql);
          await swallowError(sql);
        });
        await expect(swallowing).rejects.toThrow(/HANDLER_FAILED.*"books".*rolled back.*SAVEPOINT/);
        expect(await ledger()).toEqual([]);
        expect(await inbox.once('books', message, async (sql) => void (await book(sql)))).toBe(true);
        expect(await ledger()).toEqual(['a']);
      });

      it.each([
        ['while the rollback is in flight', () => nextTick()],
        ['after the rollback', (failed: Promise<unknown>) => failed],
      ])('rejects the send of a parallel branch %s', async (_, wait) => {
        const outbox = new PostgresOutbox({ bus, transaction: library.transaction });
        await admin.query(outbox.definition);
        const ended = Promise.withResolvers<void>();
        let late: Promise<void> | undefined;
        const failing = library.transaction((sql) => {
          late = wait(ended.promise).then(() => outbox.publish(sql, Book, 'rolled back'));
          return Promise.all([late, Promise.reject(new Error('out of stock'))]);
        });
        await expect(failing).rejects.toThrow('out of stock');
        ended.resolve();
        const [sent] = await Promise.allSettled([late]);
        const { rowCount } = await admin.query('DELETE FROM trunkline_outbox');
        expect({ status: sent.status, rowCount }).toEqual({ status: 'rejected', rowCount: 0 });
      });

      it('once() rejects when the handler rolled the transaction back', async () => {
        const rollingBack = inbox.once('books', message, async (sql) => void (await sql.query('ROLLBACK', [])));
        await expect(rollingBack).rejects.toThrow(/HANDLER_FAILED.*rolled back/);
      });

      it('indexes and cleans up a table that has no index on handled_at', async () => {
        await admin.query('ALTER TABLE trunkline_inbox DROP CONSTRAINT trunkline_inbox_handled_at_handler_id_key');
        await admin.query(`INSERT INTO trunkline_inbox VALUES ('books', 'old', now() - interval '8 days')`);
        await inbox.once('books', message, async () => {});
        await until('the entry is deleted', async () => (await admin.query('TABLE trunkline_inbox')).rowCount === 1);
        expect((await admin.query(`SELECT 1 FROM pg_indexes WHERE tablename = 'trunkline_inbox'`)).rowCount).toBe(2);
      });

      it('once() commits when the handler recovered with a savepoint', async () => {
        const recovering = inbox.once('books', message, async (sql) => {
          await sql.query('SAVEPOINT attempt', []);
          await swallowError(sql);
          await sql.query('ROLLBACK TO SAVEPOINT attempt', []);
          await book(sql);
        });
        expect(await recovering).toBe(true);
        expect(await ledger()).toEqual(['a']);
      });

      it('once() passes on errors that the handler caused, also at COMMIT', async () => {
        const reset = Object.assign(new Error('the payment service hung up'), { code: 'ECONNRESET' });
        await expect(inbox.once('books', message, () => Promise.reject(reset))).rejects.toBe(reset);
        const twice = inbox.once('books', message, async (sql) => void [await book(sql), await book(sql)]);
        await expect(twice).rejects.not.toBeInstanceOf(RetryLater);
        expect(await ledger()).toEqual([]);
      });

      it.each(['between statements', 'after the last statement'])(
        'a connection dropped %s costs the job no attempt',
        async (when) => {
          const worker = bus.work(Book, async (entry, job) => {
            await inbox.once('books', job, async (sql) => {
              await book(sql, entry);
              if (job.attempt > 1) return;
              await dropConnections();
              if (when === 'between statements') await book(sql, 'never');
            });
          });
          await bus.start();
          await bus.enqueue(Book, 'a');
          await until('the job ends', () => worker.health().handled + worker.health().deadLettered === 1);
          expect(await ledger()).toEqual(['a']);
        },
      );

      it('frees the place in the pool of a connection that was dropped before BEGIN', async () => {
        // No pool has more than 10 connections by default.
        for (let round = 0; round < 11; round++) {
          const dropping = dropConnections();
          // The thread is blocked, so that the pool lends the connection before it reads of the drop.
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
          await Promise.allSettled([library.transaction((sql) => sql.query('SELECT 1', [])), dropping]);
          await until('a transaction commits', () =>
            inbox
              .once('books', message, async () => {})
              .then(
                () => true,
                () => false,
              ),
          );
        }
        await library.transaction((sql) => book(sql));
        expect(await ledger()).toEqual(['a']);
      });

      it('reports a rejected login as a store outage', async () => {
        await admin.query('ALTER ROLE shop NOLOGIN');
        await dropConnections();
        const reason: unknown = await inbox.once('books', message, async () => {}).catch((error: unknown) => error);
        expect(reason).toBeInstanceOf(RetryLater);
        expect(reason).toMatchObject({ cause: { code: 'STORE_UNAVAILABLE', cause: expect.anything() } });
      });

      it('a rejected login costs the job no attempt', async () => {
        await admin.query('ALTER ROLE shop NOLOGIN');
        await dropConnections();
        const worker = bus.work(Book, async (entry, job) => {
          await inbox.once('books', job, async (sql) => void (await book(sql, entry)));
        });
        await bus.start();
        await bus.enqueue(Book, 'a');
        await until('the job fails', () => worker.health().retried + worker.health().deadLettered > 0);
        await until('health is down', () => bus.health().status === 'down');
        expect(JSON.stringify(bus.health())).toContain('inbox trunkline_inbox is unavailable');
        await admin.query('ALTER ROLE shop LOGIN');
        await until('the job ends', () => worker.health().handled + worker.health().deadLettered === 1);
        expect(await ledger()).toEqual(['a']);
      });
    });
  });
}
