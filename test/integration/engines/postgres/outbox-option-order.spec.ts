import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, jest } from '@jest/globals';
import { combined } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { embedded } from '@trunkline/engine-embedded';
import { memory } from '@trunkline/engine-memory';
import { PostgresOutbox } from '@trunkline/postgres';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';
import { CommitWatcher } from '../../../../libs/postgres/src/ambient/commit-watcher.js';
import { PendingRows } from '../../../../libs/postgres/src/ambient/pending-rows.js';
import { Database, Echo, Events, WAIT_MS } from './outbox-option-fixture.js';

describeUnless(whyLeftOut('postgresql'), 'after a send in a database transaction', () => {
  const db = new Database();

  it('only the direct sends of its key wait, and keep their order', async () => {
    const bus = await db.startBus();
    const release = await db.holdRelayLock();
    await db.commit(() => bus.publish(Events, 'row', { key: 'a' }));
    const waiting = [bus.publish(Events, '1', { key: 'a' }), bus.publish(Events, '2', { key: Buffer.from('a') })];
    await bus.publish(Events, 'exempt', { key: 'a', outbox: false });
    await bus.publish(Events, 'other key', { key: 'b' });
    await release();
    await Promise.all(waiting);
    expect(await db.events(bus)).toEqual(['exempt', 'other key', 'row', '1', '2']);
  });

  it('a direct job of its id waits with its options, and a seal waits for that job', async () => {
    const bus = await db.startBus();
    const release = await db.holdRelayLock();
    await db.commit(() => bus.enqueue(Echo, 'row', { id: 'a' }));
    const reused = { id: 'a' };
    const skipped = bus.enqueue(Echo, 'skipped', reused);
    reused.id = 'b';
    const member = bus.enqueue(Echo, 'member', { id: 'a', ifExists: 'replace', set: 's' });
    const sealed = bus.jobSet(Echo, 's').seal({ queue: Echo, payload: 'final' });
    await release();
    expect(await Promise.all([skipped, member, sealed])).toMatchObject([{ created: false }, { created: true }, true]);
    const seen: string[] = [];
    bus.work(Echo, (payload) => (seen.push(payload), ''));
    await until('both jobs', () => seen.length === 2, WAIT_MS);
    expect(seen).toEqual(['member', 'final']);
  });

  it('a row and a direct send that waits have the payload from the time of their calls', async () => {
    const bus = await db.startBus();
    const release = await db.holdRelayLock();
    const reused = ['row'];
    await db.commit(async () => {
      const writing = bus.publish(Events, reused as never, { key: 'a' });
      reused[0] = 'direct';
      await writing;
    });
    const waiting = bus.publish(Events, reused as never, { key: 'a' });
    reused[0] = 'too late';
    await release();
    await waiting;
    expect(await db.events(bus)).toEqual([['row'], ['direct']]);
  });

  it.each([1, 10])('nothing waits for an open or rolled-back transaction, with %i connections', async (max) => {
    await db.pool.end();
    db.pool = new pg.Pool({ connectionString: db.server.url, max });
    const bus = await db.startBus();
    await db.rollBack(async () => {
      await bus.publish(Events, 'row', { key: 'a' });
      await db.outside(() => bus.publish(Events, 'while open', { key: 'a' }));
    });
    await bus.publish(Events, 'afterwards', { key: 'a' });
    expect(await db.events(bus)).toEqual(['while open', 'afterwards']);
  });

  it('a transaction does not overtake a direct send of its key that is waiting', async () => {
    const bus = await db.startBus();
    await Promise.all([1, 2, 3].map(() => db.count())); // A slow connect would pass for an exhausted pool.
    const release = await db.holdRelayLock();
    await db.commit(() => bus.publish(Events, 'first', { key: 'a' }));
    const direct = bus.publish(Events, 'direct', { key: 'a' });
    const last = db.commit(() => bus.publish(Events, 'last', { key: 'a' }));
    await Promise.race([last, sleep(500)]);
    await Promise.all([direct, last, release()]);
    expect(await db.events(bus)).toEqual(['first', 'direct', 'last']);
  });

  it('a transaction does not keep the last connection from a direct send that is waiting', async () => {
    await db.pool.end();
    db.pool = new pg.Pool({ connectionString: db.server.url, max: 1 });
    const bus = await db.startBus();
    const release = await db.holdRelayLock();
    await db.commit(() => bus.publish(Events, 'first', { key: 'a' }));
    const direct = bus.publish(Events, 'direct', { key: 'a' });
    await Promise.all([direct, db.commit(() => bus.publish(Events, 'last', { key: 'a' })).then(release)]);
    expect((await db.events(bus)).toSorted()).toEqual(['direct', 'first', 'last']);
  });

  it.each(['a retry', 'a direct send', 'a transaction'])('a rejected job is reported until %s', async (repair) => {
    const bus = await db.startBus();
    const job = bus.job(Echo, 'a');
    bus.work(Echo, (payload) => payload);
    await bus.enqueue(Echo, 'earlier', { id: 'a' });
    await job.result();
    await db.commit(async () => {
      await bus.enqueue(Echo, 'rejected', { id: 'a', key: 'k' });
      await db.current()!.query('UPDATE trunkline_outbox SET value = $1', [Buffer.alloc(2_000_000)]);
    });
    const rejection = { code: 'ENGINE_REFUSED', message: expect.stringContaining('retryRefused()') };
    await expect(job.result()).rejects.toMatchObject(rejection);
    await bus.enqueue(Echo, 'same key', { id: 'b', key: 'k' });
    await bus.job(Echo, (await db.commit(() => bus.enqueue(Echo, 'causes further polls'))).id).result();
    await expect(job.status()).rejects.toMatchObject(rejection);

    const enqueue = () => bus.enqueue(Echo, 'repaired', { id: 'a' });
    if (repair === 'a retry') {
      await db.pool.query('UPDATE trunkline_outbox SET value = $1', [Buffer.from('"repaired"')]);
      await busInternals(bus)
        .outboxProviders.find((each) => each instanceof PostgresOutbox)!
        .retryRefused();
    } else await (repair === 'a transaction' ? db.commit(enqueue) : enqueue());
    expect([await job.result(), await job.result()]).toEqual(['repaired', 'repaired']);
  });

  it('another transaction finds its job', async () => {
    const bus = await db.startBus();
    const release = await db.holdRelayLock();
    await db.commit(() => bus.enqueue(Echo, '', { id: 'a' }));
    const [status] = await db.commit(() => Promise.all([bus.job(Echo, 'a').status(), release()]));
    expect(status).toMatchObject({ state: 'waiting' });
  });

  it('a direct send fails after deliveryTimeoutMs, and is not sent later', async () => {
    const client = { deliveryTimeoutMs: 2_000, requestTimeoutMs: 1_000 };
    const bus = await db.startBus({ engine: embedded({ memory: true, client }) });
    const release = await db.holdRelayLock();
    await db.commit(() => bus.publish(Events, 'row', { key: 'a' }));
    await expect(bus.publish(Events, 'late', { key: 'a' })).rejects.toThrow('within deliveryTimeoutMs (2000)');
    await release();
    expect(await db.events(bus)).toEqual(['row']);
  });

  it('a direct send waits also if more rows are pending than are remembered singly', async () => {
    const bus = await db.startBus();
    const release = await db.holdRelayLock();
    await db.commit(async () => {
      for (let key = 0; key <= 10_010; key++) await bus.publish(Events, `${key}`, { key: `${key}` });
    });
    await Promise.all([bus.publish(Events, 'direct', { key: '10005' }), release()]);
    expect((await db.events(bus)).indexOf('direct')).toBe(10_011);
  });

  it.each(['committed', 'open'])('direct sends do not each visit the %s rows of their key', async (state) => {
    const count = 500;
    const bus = await db.startBus();
    const of = jest.spyOn(PendingRows.prototype, 'of');
    const withTag = jest.spyOn(PendingRows.prototype, 'withTag');
    const isOpen = jest.spyOn(CommitWatcher.prototype, 'isOpen');
    const payloads = (prefix: string) => Array.from({ length: count }, (_, index) => `${prefix} ${index}`);
    const send = (prefix: string) =>
      Promise.all(payloads(prefix).map((each) => bus.publish(Events, each, { key: 'a' })));
    await db.commit(async () => {
      await send('row');
      if (state === 'open') await db.outside(() => send('direct'));
    });
    if (state === 'committed') await send('direct');
    const lists = [...of.mock.results, ...withTag.mock.results].map(({ value }) => (value as unknown[]).length);
    const visits = lists.reduce((sum, length) => sum + length, isOpen.mock.calls.length);
    jest.restoreAllMocks();
    expect(visits).toBeLessThan((count * count) / 5);
    const order = state === 'open' ? ['direct', 'row'] : ['row', 'direct'];
    expect(await db.events(bus)).toEqual(order.flatMap(payloads));
  });

  it('a direct send does not wait for later rows of its key', async () => {
    const bus = await db.startBus();
    await db.holdRelayLock();
    await db.commit(() => bus.publish(Events, 'earlier', { key: 'a' }));
    let direct: Promise<void> | undefined;
    await db.commit(async () => {
      direct = db.outside(() => bus.publish(Events, 'direct', { key: 'a' }));
      void bus.publish(Events, 'later', { key: 'a' });
      await db.current()!.query('SELECT 1');
    });
    await Promise.race([direct, sleep(500)]); // By then, a check has seen both rows.
    await db.pool.query('DELETE FROM trunkline_outbox WHERE position = 1');
    await direct;
    expect(await db.count()).toBe(1);
  });

  it('the end of a long transaction wakes the relay', async () => {
    const bus = await db.startBus();
    // The backoff of an open transaction polls after about 2.6 and 5.2 s.
    await db.commit(() => bus.publish(Events, 'a').then(() => sleep(3_500)));
    await until('the row is relayed', async () => (await db.count()) === 0, 1_000);
  });

  it('the commit is noticed although the library keeps reporting the transaction', async () => {
    let stale: pg.PoolClient | undefined;
    const bus = await db.startBus({ outbox: db.option({ current: () => db.current() ?? stale }) });
    await db.commit(() => ((stale = db.current()), bus.publish(Events, 'a')));
    expect(await db.events(bus)).toEqual(['a']);
  });

  it.each([
    ['one server', () => memory()],
    ['two servers', () => combined({ topics: memory(), rest: memory() })],
  ])('an idle relay for %s runs one query in each interval', async (_, engine) => {
    let queries = 0;
    const current = (sql = db.current()) =>
      sql && { query: (text: string, values: unknown[]) => (queries++, sql.query(text, values)) };
    const bus = await db.startBus({ engine: engine(), outbox: db.option({ current, pollMs: 50 }) });
    await db.commit(() => bus.publish(Events, 'a', { key: 'a' }));
    await db.relayed();
    const [before, startedMs] = [queries, performance.now()];
    await until('20 queries', () => queries >= before + 20, WAIT_MS);
    expect(performance.now() - startedMs).toBeGreaterThan(15 * 50);
  });
});
