import 'reflect-metadata';
import { Controller, Global, Injectable, Module, type ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine, memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { Bus, InjectBus, Respond, Subscribe, TrunklineModule, Work, call, json, queue, topic } from '../index.js';
import { createTestBus } from '../testing/index.js';
import { TrunklineServer } from '../transport/index.js';

const Job = queue('jobs', json<string>());
const Audit = queue('audit', json<string>());
const Changed = topic('changed', json<string>());
const Echo = call('echo', { request: json<string>(), reply: json<string>() });

interface App {
  get<T>(type: new (...args: never[]) => T): T;
  close(): Promise<void>;
}
let app: App | undefined;
afterEach(async () => {
  await app?.close();
  app = undefined;
});

function moduleOf(metadata: ModuleMetadata) {
  @Module(metadata)
  class Root {}
  return Root;
}

const options = { logger: false, abortOnError: false } as const;
const context = (metadata: ModuleMetadata) => NestFactory.createApplicationContext(moduleOf(metadata), options);
const trunkline = (more = {}) => TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...more });
const remote = (engine = memory()) =>
  Object.assign(engine, { capabilities: { ...engine.capabilities, retriableStart: true } });

/** Gives a consuming handler a chance to run. */
async function eventLoopTicks(): Promise<void> {
  for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate);
}

const KINDS: Record<string, (metadata: ModuleMetadata) => Promise<App>> = {
  'an application context': context,
  'an HTTP application': async (metadata) =>
    (await NestFactory.create(moduleOf(metadata), new FastifyAdapter(), options)).init(),
  'a microservice, whose hooks Nest calls twice': async (metadata) => {
    const strategy = { listen: (done: () => void) => done(), close() {}, addHandler() {} };
    return (await NestFactory.createMicroservice(moduleOf(metadata), { ...options, strategy })).init();
  },
  'a testing module on a test bus': async (metadata) => {
    const builder = (await createTestBus()).override(Test.createTestingModule(metadata));
    return (await builder.compile()).init();
  },
};

describe.each([...Object.keys(KINDS).map((kind) => [kind, false] as const), ['an application context', true] as const])(
  '%s with connectInBackground %s',
  (kind, connectInBackground) => {
    it('sends from every hook, and consumes only between the bootstrap and destroy hooks', async () => {
      const events: string[] = [];
      let finish = (): void => {};

      @Injectable()
      class Hooks {
        constructor(
          readonly bus: Bus,
          @InjectBus('second') readonly second: Bus,
        ) {}

        async hook(name: string): Promise<void> {
          if (name === 'bootstrap' && events.includes('job')) return; // Nest's second call on a microservice.
          await this.bus.enqueue(Job, name);
          await this.second.enqueue(Audit, name);
          await eventLoopTicks();
          events.push(name);
        }
        onModuleInit = () => (events.includes('bootstrap') ? undefined : this.hook('init'));
        onApplicationBootstrap = () => this.hook('bootstrap');
        onModuleDestroy = () => (events.push('destroy'), this.hook('destroy'));
        onApplicationShutdown = () => this.hook('shutdown');
      }

      @Injectable()
      class Workers {
        constructor(readonly bus: Bus) {}

        @Work(Audit, { bus: 'second', concurrency: 100 })
        async audit(name: string): Promise<void> {
          if (name === 'slow') await new Promise<void>((resolve) => ((finish = resolve), events.push('slow')));
          events.push('audit');
        }
      }

      @Global()
      @Module({ providers: [Hooks] })
      class Early {
        constructor(bus: Bus) {
          bus.work(Job, () => void events.push('job'));
        }
      }

      const buses = [{}, { name: 'second' }].map((more) =>
        trunkline({ ...more, engine: remote(), connectInBackground }),
      );
      app = await KINDS[kind]!({ imports: [Early, ...buses], providers: [Workers, Hooks] });
      if (!connectInBackground)
        expect(app.get(Bus).health()).toMatchObject({ status: 'up', lanes: [{ state: 'running' }] });
      const count = (name: string) => events.filter((event) => event === name).length;
      await until('the jobs of the hooks are done', () => count('job') >= 4 && count('audit') >= 4);
      expect(events.slice(0, 4)).toEqual(['init', 'init', 'bootstrap', 'bootstrap']);

      await app.get(Hooks).second.enqueue(Audit, 'slow');
      await until('the slow job runs', () => events.includes('slow'));
      const closing = app.close();
      app = undefined;
      await eventLoopTicks();
      finish();
      await closing;
      const destroyed = ['destroy', 'destroy', 'destroy', 'destroy', 'shutdown', 'shutdown'];
      expect(events.slice(events.indexOf('slow'))).toEqual(['slow', 'audit', ...destroyed]);
    });
  },
);

it('stops the TrunklineServer of a hybrid application before the first destroy hook', async () => {
  const events: string[] = [];

  @Controller()
  class Listener {
    constructor(readonly bus: Bus) {}

    @EventPattern<string>('changed')
    changed(): void {
      events.push('event');
    }

    async onModuleDestroy(): Promise<void> {
      await this.bus.publish(Changed, 'late');
      await eventLoopTicks();
      events.push('destroy');
    }
  }

  const engine = memory();
  const root = moduleOf({ imports: [trunkline({ engine })], controllers: [Listener] });
  const hybrid = await NestFactory.create(root, new FastifyAdapter(), options);
  hybrid.connectMicroservice({ strategy: new TrunklineServer({ service: 'shop', engine }) });
  await hybrid.init();
  await hybrid.startAllMicroservices();
  await hybrid.get(Bus).publish(Changed, 'in time');
  await until('it is handled', () => events.length === 1);
  await hybrid.close();
  expect(events).toEqual(['event', 'destroy']);
});

describe('a start-up hook', () => {
  const received: string[] = [];
  afterEach(() => void received.splice(0));

  @Injectable()
  class Handlers {
    @Subscribe(Changed, { broadcast: true })
    changed(text: string): void {
      received.push(text);
    }

    @Work(Job)
    work(text: string): void {
      received.push(text);
    }

    @Respond(Echo)
    echo(text: string): string {
      return text;
    }
  }

  async function inHook(hook: string, run: (bus: Bus) => Promise<void>, more = {}): Promise<Bus> {
    const provider = { provide: 'HOOK', inject: [Bus], useFactory: (bus: Bus) => ({ [hook]: () => run(bus) }) };
    app = await context({ imports: [trunkline(more)], providers: [Handlers, provider] });
    return app.get(Bus);
  }

  describe.each(['onModuleInit', 'onApplicationBootstrap'])('%s', (hook) => {
    it('publishes to a broadcast subscriber of its own process, which receives it after start-up', async () => {
      await inHook(hook, async (bus) => {
        await bus.publish(Changed, 'early');
        await eventLoopTicks();
        expect([received, bus.health().status]).toEqual([[], 'down']);
      });
      await until('it is received', () => received.includes('early'));
    });

    it('can wait for the bus, a table, a handler and its own responder without starting other handlers', async () => {
      const Prices = topic('prices', json<number>(), { compact: true, tombstones: true });
      await inHook(hook, async (bus) => {
        await bus.start();
        await bus.enqueue(Job, 'held');
        await bus.publish(Prices, 7, { key: 'anvil' });
        const table = bus.table(Prices);
        await table.ready();
        await bus.work(Audit, () => {}).ready();
        expect([table.get('anvil'), await bus.request(Echo, 'hello'), received]).toEqual([7, 'hello', []]);
      });
    });

    it('can pause a handler, which then stays paused', async () => {
      const bus = await inHook(hook, async (own) => own.handler('work jobs')?.pause());
      expect(bus.handler('work jobs')?.health().state).toBe('paused');
    });
  });

  it('does not make the process join the group of a worker', async () => {
    const engine = memory();
    await inHook(
      'onApplicationBootstrap',
      async () => expect(await engine.capabilities.members.count('jobs', 'jobs.workers')).toBe(0),
      {
        engine,
      },
    );
    expect(await engine.capabilities.members.count('jobs', 'jobs.workers')).toBe(1);
  });

  it('is followed by a failed start-up and a closed engine if a handler cannot subscribe', async () => {
    let isClosed = false;
    class Denying extends MemoryEngine {
      override async subscribe(...args: Parameters<MemoryEngine['subscribe']>) {
        if (args[0].channels.includes('jobs')) throw new Error('no permission for jobs');
        return await super.subscribe(...args);
      }
      override async close(): Promise<void> {
        isClosed = true;
        await super.close();
      }
    }
    const engine = new Denying({ jobStore: false });
    await expect(inHook('onModuleInit', async () => {}, { engine })).rejects.toThrow('no permission for jobs');
    expect(isClosed).toBe(true);
  });
});
