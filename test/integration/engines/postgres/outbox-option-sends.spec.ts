import { describe, expect, it } from '@jest/globals';
import { type Bus, type SendInterceptor, call, json, queue } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { Database, Echo, Events, WAIT_MS, gate } from './outbox-option-fixture.js';

const waitingFor =
  (opened: Promise<void>): SendInterceptor =>
  (next) =>
  async (exchange) => {
    await opened;
    return await next(exchange);
  };
const NAMES_EXEMPTION = { code: 'UNSUPPORTED', message: expect.stringContaining('{ outbox: false }') };

describeUnless(whyLeftOut('postgresql'), 'a send in a database transaction', () => {
  const db = new Database();

  it.each([
    ['synchronously', []],
    ['asynchronously', [waitingFor(Promise.resolve())]],
  ])('is delivered only if its savepoint and transaction commit, when built %s', async (_, sendInterceptors) => {
    const bus = await db.startBus({ sendInterceptors });
    await db.rollBack(async () => {
      await bus.publish(Events, 'rolled back');
      await bus.publish(Events, 'exempt', { outbox: false });
    });
    await db.commit(async () => {
      await bus.publish(Events, 'first');
      await db.savepoint('ROLLBACK TO', () => bus.publish(Events, 'undone'));
      await db.savepoint('RELEASE', () => bus.publish(Events, 'released'));
      await bus.publish(Events, 'before the commit', { outbox: false });
    });
    expect(await db.events(bus)).toEqual(['exempt', 'before the commit', 'first', 'released']);
    expect(db.logged).toEqual([]);
  });

  it('leaves calls direct, and gives no handler the transaction of its caller or of the relay', async () => {
    const bus = await db.startBus();
    const Probe = call('probe', { request: json<string>(), reply: json<boolean>() });
    await bus.respond(Probe, () => db.current() !== undefined).ready();
    await bus.work(Echo, () => String(db.current() !== undefined)).ready();
    expect(await db.commit(() => bus.request(Probe, ''))).toBe(false);
    const { id } = await db.commit(() => bus.enqueue(Echo, ''));
    expect(await bus.job(Echo, id).result()).toBe('false');
  });

  it('lets an interceptor drop, reject or repeat it', async () => {
    const interceptor: SendInterceptor = (next) => async (exchange) => {
      if (exchange.payload === 'rejected') throw new Error('not allowed');
      if (exchange.payload === 'twice') await next(exchange);
      return exchange.payload === 'dropped' ? undefined : await next(exchange);
    };
    const bus = await db.startBus({ sendInterceptors: [interceptor] });
    await db.commit(async () => {
      await expect(bus.publish(Events, 'rejected')).rejects.toThrow('not allowed');
      for (const payload of ['dropped', 'twice']) await bus.publish(Events, payload);
    });
    expect(await db.events(bus)).toEqual(['twice', 'twice']);
    expect(db.logged).toEqual([expect.stringMatching(/^events: .*not allowed/)]);
  });

  it('rejects with the error of the database in a read-only transaction', async () => {
    const bus = await db.startBus();
    const sending = db.commit(async () => {
      await db.current()!.query('SET TRANSACTION READ ONLY');
      await bus.publish(Events, 'a');
    });
    await expect(sending).rejects.toMatchObject({ code: '25006' });
  });

  describe('that is not awaited', () => {
    it('follows its transaction if it is built synchronously', async () => {
      const bus = await db.startBus();
      await db.rollBack(async () => void bus.publish(Events, 'rolled back'));
      await db.commit(async () => void bus.publish(Events, 'committed'));
      expect({ events: await db.events(bus), logged: db.logged }).toEqual({ events: ['committed'], logged: [] });
    });

    it.each(['commit', 'rollBack'] as const)('is logged and not sent if it is built after the %s', async (end) => {
      const { open, opened } = gate();
      const bus = await db.startBus({ sendInterceptors: [waitingFor(opened)] });
      const release = await db.holdRelayLock();
      await db[end](async () => void bus.publish(Events, 'late'));
      open();
      await until('the error', () => db.logged.some((line) => /^events: .*await the send/.test(line)), WAIT_MS);
      await new PostgresOutbox({ bus, transaction: pgTransactions(db.pool) }).retryRefused();
      await release();
      expect(await db.events(bus)).toEqual([]);
    });

    it('does not outlive the rollback of its savepoint', async () => {
      const { open, opened } = gate();
      const bus = await db.startBus({ sendInterceptors: [waitingFor(opened)] });
      await db.commit(async () => {
        let sending: Promise<void> | undefined;
        await db.savepoint('ROLLBACK TO', async () => void (sending = bus.publish(Events, 'late')));
        open();
        await expect(sending).rejects.toThrow('await the send');
      });
      expect(await db.events(bus)).toEqual([]);
    });

    it('is logged if the rollback of a later savepoint undoes it', async () => {
      const { open, opened } = gate();
      const bus = await db.startBus({ sendInterceptors: [waitingFor(opened)] });
      await db.commit(async () => {
        const sending = bus.publish(Events, 'undone');
        await db.savepoint('ROLLBACK TO', () => (open(), sending));
      });
      expect(await db.events(bus)).toEqual([]);
      expect(db.logged).toEqual([expect.stringMatching(/^events: a transaction committed without/)]);
    });
  });

  const Bounded = queue('bounded', json<string>(), { maxWaiting: 5 });
  it.each<[string, (bus: Bus, options: { outbox?: false }) => Promise<unknown>]>([
    ['replace', (bus, options) => bus.enqueue(Echo, '', { id: 'a', ifExists: 'replace', ...options })],
    ['after', (bus, options) => bus.enqueue(Echo, '', { id: 'a', ifExists: 'after', ...options })],
    ['set', (bus, options) => bus.enqueue(Echo, '', { set: 's', ...options })],
    ['seal', (bus, options) => bus.jobSet(Echo, 's').seal({ queue: Echo, payload: '', ...options })],
    ['maxWaiting', (bus, options) => bus.enqueue(Bounded, '', options)],
    ['created with an id', async (bus, options) => (await bus.enqueue(Echo, '', { id: 'a', ...options })).created],
    [
      'created with dedupeMs',
      async (bus, options) => (await bus.enqueue(Echo, '', { dedupeId: 'a', dedupeMs: 1, ...options })).created,
    ],
  ])('needs { outbox: false } for %s', async (_, send) => {
    const bus = await db.startBus();
    await db.commit(async () => {
      await expect(send(bus, {})).rejects.toMatchObject(NAMES_EXEMPTION);
      await send(bus, { outbox: false });
    });
  });

  it('rejects a cause that has a Kafka transaction', async () => {
    const bus = await db.startBus({ engine: embedded({ memory: true }) });
    const errors: unknown[] = [];
    await bus
      .subscribe(
        Events,
        async (_, cause) => {
          await db.commit(() => bus.enqueue(Echo, '', { cause })).catch((reason: unknown) => errors.push(reason));
        },
        { transactional: true },
      )
      .ready();
    await bus.publish(Events, 'a');
    await until('the error', () => errors.length > 0, WAIT_MS);
    expect(errors).toMatchObject([NAMES_EXEMPTION]);
  });

  it('has a result that can be serialized, and rejects an outbox option that is not a boolean', async () => {
    const bus = await db.startBus();
    await db.commit(async () => {
      expect(await bus.enqueue(Echo, '')).toEqual({ id: expect.any(String), created: true });
      expect(JSON.stringify(await bus.enqueue(Echo, '', { id: 'a' }))).toBe('{"id":"a"}');
      await expect(bus.publish(Events, '', { outbox: 'false' as never })).rejects.toMatchObject({ code: 'MISUSE' });
    });
  });

  it('keeps the headers, the cause and newFlow', async () => {
    const bus = await db.startBus();
    const seen: object[] = [];
    bus.work(Echo, (payload, { headers }) => {
      seen.push({ payload, hasOwn: headers.has('own'), hasCause: headers.has('tl-cause-id') });
      return '';
    });
    await bus
      .subscribe(Events, (_, cause) =>
        db.commit(async () => {
          await bus.enqueue(Echo, 'caused', { key: 'k', cause, headers: { own: '1' } });
          await bus.enqueue(Echo, 'new', { key: 'k', newFlow: true });
        }),
      )
      .ready();
    await bus.publish(Events, 'a');
    await until('both jobs', () => seen.length === 2, WAIT_MS);
    expect(seen).toEqual([
      { payload: 'caused', hasOwn: true, hasCause: true },
      { payload: 'new', hasOwn: false, hasCause: false },
    ]);
  });

  it.each(['status', 'result', 'cancel', 'watch'] as const)(
    'cannot be followed by %s() before the commit',
    async (method) => {
      const bus = await db.startBus();
      await db.commit(async () => {
        const job = bus.job(Echo, (await bus.enqueue(Echo, '')).id);
        await expect(method === 'watch' ? job.watch().next() : job[method]()).rejects.toThrow(/commits.*outbox: false/);
      });
    },
  );
});
