import 'reflect-metadata';
import { setImmediate } from 'node:timers/promises';
import { expect, it, jest } from '@jest/globals';
import { Inject, type ModuleMetadata, Optional, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { Bus, TrunklineModule, type TrunklineModuleOptions } from '@trunkline/nest';
import { type TestBus, createTestBus } from '@trunkline/nest/testing';
import { PostgresInbox, PostgresOutbox, pgTransactions, postgresOutbox } from '@trunkline/postgres';
import { describeUnless, itUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { Database, Echo, Events, WAIT_MS, gate } from './outbox-option-fixture.js';

describeUnless(whyLeftOut('postgresql'), 'the outbox option of the module', () => {
  const db = new Database();
  const root = (options: Partial<TrunklineModuleOptions> = { outbox: db.option() }) =>
    TrunklineModule.forRootAsync({
      ...(options.name && { name: options.name }),
      useFactory: () =>
        setImmediate({ service: 'shop', engine: memory(), logger: db.logger, metrics: false, ...options }),
    });
  const injected = { provide: 'injected', inject: [PostgresOutbox], useFactory: (outbox: unknown) => ({ outbox }) };
  const withHooks = (hooks: (bus: Bus) => object) => [{ provide: 'hooks', inject: [Bus], useFactory: hooks }];
  async function start(metadata: ModuleMetadata, test?: TestBus) {
    const builder = Test.createTestingModule(metadata);
    const app = await (await (test?.override(builder) ?? builder).compile()).init();
    db.open.push(app);
    return app;
  }
  const enqueueAndRead = async (bus: Bus) =>
    (await bus.job(Echo, (await db.commit(() => bus.enqueue(Echo, ''))).id).status())?.state;

  it('provides the outbox, also of a named bus beside one without the option', async () => {
    const app = await start({
      imports: [root({}), root({ name: 'orders', outbox: db.option() })],
      providers: [injected],
    });
    expect(app.get(PostgresOutbox)).toBeInstanceOf(PostgresOutbox);
    expect(app.get('injected').outbox).toBe(app.get(PostgresOutbox));
  });

  it('provides nothing without the option', async () => {
    const app = await start({ imports: [root({})] });
    expect(() => app.get(PostgresOutbox)).toThrow('could not find');
  });

  class ByParameter {
    constructor(@Inject(PostgresOutbox) readonly outbox: unknown) {}
  }
  class ByProperty {
    @Inject(PostgresOutbox) readonly outbox: unknown;
  }
  it.each([injected, ByParameter, ByProperty])("fails with Nest's error without the option (%#)", async (provider) => {
    await expect(start({ imports: [root({})], providers: [provider] })).rejects.toThrow(
      /Nest can't resolve dependencies of the (injected|By)/,
    );
  });

  it('allows optional injections without the option', async () => {
    class Service {
      @Optional() @Inject(PostgresInbox) readonly inbox: unknown;
      constructor(@Optional() @Inject(PostgresOutbox) readonly outbox: unknown) {}
    }
    const factory = { ...injected, inject: [{ token: PostgresOutbox, optional: true }] };
    const app = await start({ imports: [root({})], providers: [Service, factory] });
    expect([app.get(Service), app.get('injected')]).toEqual([{}, {}]);
  });

  it.each(['forRoot', 'forRootAsync'])('lets useMocker supply the outbox without the option: %s', async (method) => {
    const options = { service: 'shop', engine: memory(), metrics: false };
    const imports = [method === 'forRoot' ? TrunklineModule.forRoot(options) : root({})];
    const builder = Test.createTestingModule({ imports, providers: [injected] });
    const app = await builder.useMocker((token) => (token === PostgresOutbox ? 'mock' : undefined)).compile();
    db.open.push(app);
    expect(app.get('injected')).toEqual({ outbox: 'mock' });
  });

  it.each(['before', 'after'])("does not hide the application's own outbox, which is imported %s it", async (order) => {
    let starts = 0;
    const outbox = { onApplicationBootstrap: () => starts++ };
    const providers = [{ provide: PostgresOutbox, inject: [Bus], useFactory: () => setImmediate(outbox) }];
    const imports = [{ module: class Own {}, global: true, providers, exports: providers }, root({})];
    const app = await start({ imports: order === 'before' ? imports : imports.toReversed(), providers: [injected] });
    expect(app.get('injected').outbox).toBe(outbox);
    expect(app.get(PostgresOutbox)).toBe(outbox);
    expect(starts).toBe(1);
  });

  it.each(['before', 'after'])("keeps the application's scoped outbox, which is imported %s it", async (order) => {
    const startWith = (scope: Scope) => {
      let created = 0;
      const providers = [{ provide: PostgresOutbox, scope, useFactory: () => ({ id: created++ }) }];
      const imports = [{ module: class Own {}, global: true, providers, exports: providers }, root({})];
      return start({
        imports: order === 'before' ? imports : imports.toReversed(),
        providers: [injected, { ...injected, provide: 'other' }],
      });
    };
    const app = await startWith(Scope.REQUEST);
    for (const id of [0, 1]) expect(await app.resolve('injected')).toEqual({ outbox: { id } });
    const transient = await startWith(Scope.TRANSIENT);
    expect(transient.get('injected')).not.toEqual(transient.get('other'));
  });

  it("injects the one of the application's two outboxes that a module imports", async () => {
    const own = (useValue: string) => {
      const providers = [{ provide: PostgresOutbox, useValue }];
      return { module: class Own {}, providers, exports: providers };
    };
    const imports = [{ module: class Other {}, imports: [own('other')] }, root({}), own('mine')];
    expect((await start({ imports, providers: [injected] })).get('injected')).toEqual({ outbox: 'mine' });
  });

  it('starts if its options inject an optional outbox that does not exist', async () => {
    const useFactory = jest.fn(() => ({ service: 'shop', engine: memory(), metrics: false }));
    const inject = [{ token: PostgresOutbox, optional: true }];
    await start({ imports: [TrunklineModule.forRootAsync({ inject, useFactory })] });
    expect(useFactory.mock.calls).toEqual([[undefined]]);
  });

  it.each(['the option', 'the application'])('lets overrideProvider replace the outbox of %s', async (owner) => {
    const mock = { onModuleInit: jest.fn() };
    const own = owner === 'the option' ? [] : [{ provide: PostgresOutbox, useValue: 'own' }];
    const builder = Test.createTestingModule({ imports: [root()], providers: [injected, ...own] });
    const app = await (await builder.overrideProvider(PostgresOutbox).useValue(mock).compile()).init();
    db.open.push(app);
    expect(app.get('injected').outbox).toBe(mock);
    expect(mock.onModuleInit).toHaveBeenCalledTimes(1);
  });

  it('resolves an injection of the outbox in preview mode, which knows no options', async () => {
    const App = { module: class App {}, imports: [root()], providers: [ByParameter] };
    const creating = NestFactory.createApplicationContext(App, { preview: true, logger: false, abortOnError: false });
    await expect(creating).resolves.toBeDefined();
  });

  it.each(['trunkline_outbox', 'trunkline_inbox'])('fails start-up with the SQL that creates %s', async (table) => {
    await db.pool.query(`DROP TABLE ${table}`);
    const message = await start({ imports: [root()] }).then(() => '', String);
    expect(message).toContain(`the database lacks ${table};`);
    await db.pool.query(message.slice(message.indexOf('CREATE')));
    await start({ imports: [root()] });
  });

  it('has a definition that also creates the schema of its tables', async () => {
    const outbox = db.option({ table: 'messages.outbox', inbox: { table: 'messages.inbox' } });
    await db.pool.query(outbox.definition);
    expect(await enqueueAndRead(await db.startBus({ outbox }))).toBe('waiting');
  });

  it('rejects functions that do not provide ambient transactions that can be READ COMMITTED', async () => {
    const startWith = (options: Parameters<Database['option']>[0]) => db.startBus({ outbox: db.option(options) });
    const serializable = <T>(run: () => Promise<T>) =>
      db.commit(() => db.current()!.query('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT 1').then(run));
    await expect(startWith({ transaction: pgTransactions(db.pool) })).rejects.toThrow('undefined inside transaction');
    await expect(startWith({ current: () => db.current() ?? db.pool })).rejects.toThrow('not in a transaction');
    await expect(startWith({ transaction: serializable })).rejects.toThrow('must use READ COMMITTED');
    await expect(startWith({ current: () => ({}) as never })).rejects.toThrow('query(text, parameters)');
    await expect(db.startBus({ outbox: { current: db.current } as never })).rejects.toThrow('postgresOutbox(');
    expect(() => postgresOutbox({ current: db.current } as never)).toThrow('transaction must be a function');
  });

  it('runs the queries and sends of inbox.once in its transaction, on the test bus', async () => {
    await db.pool.query('CREATE TABLE stock ()');
    const test = await createTestBus();
    const app = await start({ imports: [root()] }, test);
    const bus = app.get(Bus);
    await bus
      .subscribe(
        Events,
        async (payload, message) => {
          await app.get(PostgresInbox).once('stock', message, async () => {
            await (db.current() ?? db.pool).query('INSERT INTO stock DEFAULT VALUES');
            await bus.enqueue(Echo, payload);
            if (message.attempt === 1) throw new Error('failed before the commit');
          });
          if (message.attempt === 2) throw new Error('failed after the commit');
        },
        { retry: { attempts: 3, backoff: { firstMs: 1, maxMs: 1 } } },
      )
      .ready();
    await db.rollBack(() => bus.publish(Events, 'rolled back'));
    await db.commit(() => bus.publish(Events, 'committed'));
    for (let attempt = 0; attempt < 3; attempt++)
      await test.idle({ timeoutMs: WAIT_MS }).then(() => test.time.advance(10));
    expect({ rows: await db.count('stock'), events: test.sent(Events), jobs: test.sent(Echo) }).toMatchObject({
      rows: 1,
      events: [{ payload: 'committed' }],
      jobs: [{ payload: 'committed' }],
    });
  });

  it.each([false, true])(
    'relays in the first and the last hook, with connectInBackground: %s',
    async (connectInBackground) => {
      const states: unknown[] = [];
      const providers = withHooks((bus) => {
        const hook = async () => states.push(await enqueueAndRead(bus));
        return { onModuleInit: hook, onApplicationShutdown: hook };
      });
      const engine = memory();
      Object.assign(engine.capabilities, { retriableStart: true });
      await start({ imports: [root({ outbox: db.option(), engine, connectInBackground })], providers });
      await db.open.pop()!.close();
      expect({ states, logged: db.logged }).toEqual({ states: ['waiting', 'waiting'], logged: [] });
    },
  );

  it('relays the last commit, and stops polling, before a hook closes the pool', async () => {
    let rows: unknown;
    const onModuleDestroy = async () => {
      rows = await db.count();
      await db.pool.end();
    };
    const app = await start({
      imports: [root({ outbox: db.option({ pollMs: 1 }) })],
      providers: withHooks(() => ({ onModuleDestroy })),
    });
    await db.commit(() => app.get(Bus).publish(Events, 'last'));
    await db.open.pop()!.close();
    expect({ rows, logged: db.logged }).toEqual({ rows: 0, logged: [] });
  });

  it('relays for a handler that runs while its bus drains', async () => {
    const bus = await db.startBus();
    const [started, draining] = [gate(), gate()];
    let state: unknown;
    bus.subscribe(Events, async () => {
      started.open();
      state = await draining.opened.then(() => enqueueAndRead(bus));
    });
    await bus.publish(Events, 'a');
    await started.opened;
    const drained = bus.drain(WAIT_MS);
    draining.open();
    await drained;
    expect(state).toBe('waiting');
  });

  itUnless(
    whyLeftOut('redis-server'),
    'commits during an outage, and frees the pool by the shutdown deadline',
    async () => {
      const server = await startRedis();
      db.open.push(server);
      let rows: unknown;
      const onApplicationShutdown = async () => {
        rows = await db.count();
        await db.pool.end();
      };
      const options = {
        outbox: db.option(),
        engine: redis({ url: server.url, deliveryTimeoutMs: 120_000 }),
        drainMs: 500,
      };
      const bus = (
        await start({ imports: [root(options)], providers: withHooks(() => ({ onApplicationShutdown })) })
      ).get(Bus);
      await server.kill();
      await db.commit(() => bus.publish(Events, 'kept'));
      await until(
        'the relay sends',
        async () => (await db.count(`pg_locks WHERE locktype = 'advisory'`)) === 1,
        WAIT_MS,
      );
      const startedMs = performance.now();
      await db.open.pop()!.close();
      expect(performance.now() - startedMs).toBeLessThan(29_500);
      expect(rows).toBe(1);
    },
  );
});
