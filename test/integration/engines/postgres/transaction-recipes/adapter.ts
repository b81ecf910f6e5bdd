import { expect, it } from '@jest/globals';
import { busInternals } from '@trunkline/bus/internal';
import { until } from '@trunkline/test-support';
import type { Message } from 'trunkline/bus';
import { PostgresInbox, type Sql } from 'trunkline/postgres';
import { Echo, KEY, Noted, type Shop } from './adapter-shop.js';
import type { Database } from './database.js';
import { testUnawaitedSends } from './unawaited-sends.js';

const FAILURE = new Error('rolled back');
const REJECTED = { code: 'MISUSE', message: expect.stringMatching(/noted: .*already failed.*{ outbox: false }/) };

/** Returns a function that runs `run` in the present async context. Its promise is not handled. */
function later<T>(run: () => Promise<T>): () => Promise<T> {
  let start!: () => void;
  const started = new Promise<void>((resolve) => (start = resolve)).then(() => [run()] as const);
  return async () => {
    start();
    const [running] = await started;
    await new Promise(setImmediate); // Node would report an unhandled rejection by now.
    return await running;
  };
}

/** The tests that both `prismaOutbox` and `typeOrmOutbox` must pass. */
export function testAdapter<Tx>(shop: Shop<Tx>, database: Database): void {
  testCommits(shop, database);
  testFailures(shop, database);
  testUnawaitedSends(shop, database);
  testWrapping(shop);
}

const failing =
  <Tx>(run: (tx: Tx) => unknown) =>
  async (tx: Tx): Promise<never> => {
    await run(tx);
    throw FAILURE;
  };

function testCommits<Tx>(shop: Shop<Tx>, database: Database): void {
  const { note, delivered, problems } = shop;
  const place = async (tx: Tx, text: string) => {
    await note(text);
    await shop.library.query(tx, `INSERT INTO entries (text) VALUES ('${text}')`);
  };

  it('delivers nothing before the commit or after a rollback', async () => {
    const { transaction } = shop.library;
    await transaction(async (tx) => {
      await place(tx, 'first');
      expect(await delivered()).toEqual([]);
    });
    const ids = Array.from({ length: 20 }, (_, index) => String(index));
    for (const id of ids)
      await Promise.allSettled([transaction((tx) => place(tx, id)), transaction(failing((tx) => place(tx, 'undone')))]);
    const expected = ['first', ...ids];
    expect({ events: await delivered(), rows: await database.entries(), problems }).toEqual({
      events: expected,
      rows: expected,
      problems: [],
    });
  });

  it('keeps the isolation level and the result of a transaction', async () => {
    const { serializable, query } = shop.library;
    await expect(serializable(failing(() => note('undone')))).rejects.toBe(FAILURE);
    const rows = await serializable(async (tx) => {
      await note('kept');
      return await query(tx, `SELECT current_setting('transaction_isolation') AS level`);
    });
    expect({ rows, events: await delivered() }).toEqual({ rows: [{ level: 'serializable' }], events: ['kept'] });
  });

  it('joins the outer transaction after a savepoint has failed or been released', async () => {
    const { transaction, savepoint } = shop.library;
    const placeAll = async (tx: Tx) => {
      await savepoint(
        tx,
        failing((inner) => place(inner, 'undone')),
      ).catch(() => place(tx, 'caught'));
      const send = await savepoint(tx, (inner) => place(inner, 'released').then(() => later(() => note('late'))));
      await send();
    };
    await expect(transaction(failing(placeAll))).rejects.toBe(FAILURE);
    await transaction(placeAll);
    expect({ events: await delivered(), problems }).toEqual({ events: ['caught', 'released', 'late'], problems: [] });
  });

  it('keeps a separate transaction apart from the one that starts it', async () => {
    const { transaction } = shop.library;
    const outer = failing(async () => {
      await note('before');
      const send = await transaction(() => note('separate').then(() => later(() => note('late'))));
      await send();
      await note('after');
    });
    await expect(transaction(outer)).rejects.toBe(FAILURE);
    expect(await delivered()).toEqual(['separate', 'late']);
  });

  it('sends directly after the commit, and finds a committed job', async () => {
    const { bus, library } = shop;
    const [job, send] = await library.transaction(async () => {
      await note('inside');
      return [await bus.enqueue(Echo, 'a'), later(() => note('late'))] as const;
    });
    await send();
    const result = await bus.job(Echo, job.id).result();
    expect({ result, events: await delivered() }).toEqual({ result: 'a', events: ['inside', 'late'] });
  });

  it('passes its transaction to the callback of inbox.once, also after the bus has closed', async () => {
    const inbox = busInternals(shop.bus).outboxProviders.find((each) => each instanceof PostgresInbox)!;
    const message = (id: string) => ({ id, attempt: 1, header: () => undefined }) as unknown as Message;
    const take = (sql: Sql) => place(shop.library.ofInbox(sql), 'taken');
    await expect(inbox.once('stock', message('a'), failing(take))).rejects.toBe(FAILURE);
    const runs = [await inbox.once('stock', message('a'), take), await inbox.once('stock', message('a'), take)];
    expect({ runs, events: await delivered(), rows: await database.entries() }).toEqual({
      runs: [true, false],
      events: ['taken'],
      rows: ['taken'],
    });
    await shop.bus.close();
    expect(await inbox.once('stock', message('b'), async () => {})).toBe(true);
  });
}

function testFailures<Tx>(shop: Shop<Tx>, database: Database): void {
  const { note, delivered, problems } = shop;
  /** Prepares `run` in a scope that then fails. */
  async function afterFailure<T>(scope: (run: () => Promise<never>) => Promise<unknown>, run: () => Promise<T>) {
    let start!: () => Promise<T>;
    await expect(scope(() => failing(() => (start = later(run)))(undefined))).rejects.toBe(FAILURE);
    return await start();
  }

  it('rejects and logs a send that begins after its transaction has failed', async () => {
    await expect(afterFailure(shop.library.transaction, () => note('late'))).rejects.toMatchObject(REJECTED);
    expect({ events: await delivered(), problems }).toEqual({
      events: [],
      problems: [expect.stringContaining('{ outbox: false }')],
    });
  });

  it('rejects a send that begins after its savepoint has failed, and commits the rest', async () => {
    const { transaction, savepoint } = shop.library;
    await transaction(async (tx) => {
      const sending = afterFailure(
        (run) => savepoint(tx, run),
        () => note('late'),
      );
      await expect(sending).rejects.toMatchObject(REJECTED);
      await note('outer');
    });
    expect(await delivered()).toEqual(['outer']);
  });

  it('rejects a send in an open savepoint of a transaction that has failed', async () => {
    const { transaction, savepoint } = shop.library;
    let [send, finish] = [undefined as (() => Promise<void>) | undefined, () => {}];
    let inner: Promise<unknown> | undefined;
    const outer = failing(async (tx: Tx) => {
      const held = failing(() => {
        send = later(() => note('late'));
        return new Promise<void>((resolve) => (finish = resolve));
      });
      inner = savepoint(tx, held).catch(() => {});
      await until('the savepoint is open', () => send !== undefined);
    });
    await expect(transaction(outer)).rejects.toBe(FAILURE);
    const [sent] = await Promise.allSettled([send!()]);
    finish();
    await inner;
    expect(sent).toMatchObject({ reason: REJECTED });
  });

  it('rejects a send that begins after the COMMIT has failed', async () => {
    const { transaction, query } = shop.library;
    await database.query('ALTER TABLE entries ADD UNIQUE (text) DEFERRABLE INITIALLY DEFERRED');
    let send!: () => Promise<void>;
    const committing = transaction(async (tx) => {
      await query(tx, `INSERT INTO entries (text) VALUES ('a'), ('a')`);
      send = later(() => note('late'));
    });
    await expect(committing).rejects.toThrow(/unique/i);
    await expect(send()).rejects.toMatchObject(REJECTED);
  });

  it.each(['commits', 'fails'])('lets a send that begins during the COMMIT wait for it, which %s', async (result) => {
    const { transaction, query } = shop.library;
    await database.query(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_advisory_xact_lock(1); ASSERT NEW.text = ''commits''; RETURN NEW; END';
      CREATE CONSTRAINT TRIGGER hold AFTER INSERT ON entries INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION hold();
      SELECT pg_advisory_lock(1)`);
    let send!: () => Promise<void>;
    const committing = Promise.allSettled([
      transaction(async (tx) => {
        await query(tx, `INSERT INTO entries (text) VALUES ('${result}')`);
        send = later(() => note('late'));
      }),
    ]);
    await until(
      'the COMMIT waits',
      async () => (await database.query('SELECT FROM pg_locks WHERE NOT granted')).length > 0,
    );
    const sending = Promise.allSettled([send()]);
    const before = await delivered();
    await database.query('SELECT pg_advisory_unlock(1)');
    const [[commit], [sent]] = await Promise.all([committing, sending]);
    const status = result === 'commits' ? 'fulfilled' : 'rejected';
    expect({ before, commit: commit.status, sent: sent.status, after: await delivered() }).toEqual({
      before: [],
      commit: status,
      sent: status,
      after: result === 'commits' ? ['late'] : [],
    });
  });

  it('keeps the order of the sends that begin during the COMMIT', async () => {
    const { transaction, query } = shop.library;
    await database.query(`CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN PERFORM pg_sleep(0.2); RETURN NEW; END';
      CREATE CONSTRAINT TRIGGER delay AFTER INSERT ON entries INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION delay()`);
    const texts = Array.from({ length: 30 }, (_, index) => String(index));
    let sending: Promise<unknown> | undefined;
    await transaction(async (tx) => {
      await query(tx, `INSERT INTO entries (text) VALUES ('a')`);
      sending = new Promise(setImmediate).then(() => Promise.all(texts.map(note)));
    });
    await sending;
    expect(await delivered()).toEqual(texts);
  });

  it('allows { outbox: false }, a lookup and a new transaction after a failure', async () => {
    const { bus, library } = shop;
    const { id } = await library.transaction(() => bus.enqueue(Echo, 'a'));
    const result = await afterFailure(library.transaction, async () => {
      await bus.publish(Noted, 'direct', { ...KEY, outbox: false });
      await library.transaction(() => note('new'));
      return await bus.job(Echo, id).result();
    });
    expect({ result, events: await delivered() }).toEqual({ result: 'a', events: ['direct', 'new'] });
  });

  it('delivers nothing of parallel branches, wherever the failure finds them', async () => {
    const { transaction, query } = shop.library;
    const branches: Promise<unknown>[] = [];
    const branch = async (ticks: number) => {
      for (let tick = 0; tick < ticks; tick++) await (tick < 20 ? undefined : new Promise(setImmediate));
      await note('undone');
    };
    for (let round = 0; round < 5; round++) {
      const failed = transaction(async (tx) => {
        await query(tx, 'SELECT 1');
        branches.push(Promise.allSettled(Array.from({ length: 60 }, (_, ticks) => branch(ticks))));
        await Promise.all([branch(60), Promise.reject(FAILURE)]);
      });
      await expect(failed).rejects.toBe(FAILURE);
    }
    await Promise.all(branches);
    expect(await delivered()).toEqual([]);
  });
}

function testWrapping<Tx>(shop: Shop<Tx>): void {
  it('wraps a client once, and tracks it until its last bus has closed', async () => {
    const { library, bus: first } = shop;
    const wrapper = library.method();
    shop.newEngine();
    const second = await shop.startBus(library.outbox());
    expect(library.method()).toBe(wrapper);
    await first.close();
    await library.transaction(failing(() => shop.note('undone'))).catch(() => {});
    expect(await shop.delivered()).toEqual([]);

    await second.close();
    shop.newEngine();
    // A transaction that the wrapper passed through is unknown to a bus that is created later.
    let send!: () => Promise<void>;
    await library.transaction(failing(() => (send = later(() => shop.note('untracked'))))).catch(() => {});
    await shop.startBus(library.outbox());
    await send();
    expect(await shop.delivered()).toEqual(['untracked']);
  });

  it('keeps tracking if a shutdown closes the outbox before its bus', async () => {
    const { library } = shop;
    await shop.bus.close();
    shop.newEngine();
    const option = library.outbox();
    let attached!: ReturnType<typeof option.attach>;
    await shop.startBus({ ...option, attach: (bus) => (attached = option.attach(bus)) });
    attached.close();
    // A relay's transaction in flight would also keep the client tracked.
    await attached.idle();
    await expect(library.transaction(failing(() => shop.note('undone')))).rejects.toBe(FAILURE);
    expect(await shop.delivered()).toEqual([]);
  });

  it('wraps a class once for all its clients', async () => {
    const wrapper = shop.library.method();
    const other = await shop.openAnother();
    other.outbox();
    await other.close();
    expect(other.method()).toBe(wrapper);
  });

  it("rejects a send in another client's transaction", async () => {
    const { bus, library, note, problems } = shop;
    const other = await shop.openAnother();
    try {
      const send = await other.transaction(async () => {
        await bus.publish(Noted, 'exempt', { ...KEY, outbox: false });
        await library.transaction(() => note('joined'));
        return later(() => note('late'));
      });
      await send();
      expect(problems).toEqual([]);
      const rejection = /\[MISUSE\].*another database client.*one module.*outbox: false/;
      await expect(other.transaction(() => note('event'))).rejects.toThrow(rejection);
      await expect(other.transaction(() => bus.enqueue(Echo, 'job'))).rejects.toThrow(rejection);
    } finally {
      await other.close();
    }
    expect(await shop.delivered()).toEqual(['exempt', 'joined', 'late']);
  });

  it('checks its options', () => {
    const { library } = shop;
    expect(() => library.outbox({ transaction: 1 as never })).toThrow(
      /Outbox: transaction must be a function, got number/,
    );
    const { definition } = library.outbox({ table: 'a.out', inbox: { table: 'a.inbox' } });
    expect(definition).toMatch(/SCHEMA IF NOT EXISTS a;.* a\.out .* a\.inbox /s);
    expect(() => library.outbox({ pollMS: 1 } as object)).toThrow(/(prisma|typeOrm)Outbox has no option "pollMS"/);
  });
}
