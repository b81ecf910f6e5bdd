import 'reflect-metadata';
import { AsyncLocalStorage } from 'node:async_hooks';
import { type ExecutionContext, Injectable, type Provider } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { embedded } from '@trunkline/engine-embedded';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import {
  Bus,
  type BusEngine,
  type Interceptor,
  Respond,
  Subscribe,
  TrunklineModule,
  Work,
  call,
  fixed,
  json,
  queue,
  topic,
} from '../index.js';

const Job = queue('jobs', json<string>(), { retry: { attempts: 2, backoff: fixed(1) } });
const Changed = topic('changed', json<string>());
const Echo = call('echo', { request: json<string>(), reply: json<string>() });
const tenant = new AsyncLocalStorage<string>();
const silent = { log() {}, warn() {}, error() {} };

let app: TestingModule;
let seen: (string | undefined)[];
afterEach(() => app.close());

@Injectable()
class Handlers {
  @Work(Job, { concurrency: 1 })
  work(_name: string, { attempt }: { attempt: number }): void {
    seen.push(tenant.getStore());
    if (attempt === 1) throw new Error('try again');
  }

  @Subscribe(Changed, { concurrency: 1 })
  changed(): void {
    seen.push(tenant.getStore());
  }

  @Respond(Echo)
  echo(name: string): string {
    seen.push(tenant.getStore());
    return name;
  }
}

async function start(engine: BusEngine, ...providers: Provider[]): Promise<Bus> {
  seen = [];
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine, globalEnhancers: true })];
  app = await Test.createTestingModule({ imports, providers: [Handlers, ...providers] }).compile();
  app.useLogger(false);
  await tenant.run('start-up', () => app.init());
  return app.get(Bus);
}

describe.each([
  ['memory', () => memory()],
  ['embedded', () => embedded({ memory: true })],
])('a delivery on the %s engine', (_, engine) => {
  it('does not see the store of a sender or of start-up', async () => {
    const bus = await start(engine());
    const Plain = queue('plain', json<string>());
    await tenant.run('registration', () => bus.work(Plain, () => void seen.push(tenant.getStore())).ready());
    for (const name of ['a', 'b']) {
      await tenant.run(name, async () => {
        await Promise.all([bus.enqueue(Job, name), bus.enqueue(Plain, name), bus.publish(Changed, name)]);
        await bus.request(Echo, name);
        expect(tenant.getStore()).toBe(name);
      });
    }
    await until('all are handled', () => seen.length === 10);
    expect(new Set(seen)).toEqual(new Set([undefined]));
  });

  it('does not pass its store on to the batch that it joins', async () => {
    const enter: Interceptor = (next) => (exchange) => tenant.run(String(exchange.payload), () => next(exchange));
    const imports = [
      TrunklineModule.forRoot({ service: 'shop', engine: engine(), interceptors: [enter], globalEnhancers: true }),
    ];
    app = await (await Test.createTestingModule({ imports }).setLogger(silent).compile()).init();
    const bus = app.get(Bus);
    const stores: unknown[] = [];
    let count = 0;
    const handle = (names: string[]): void => {
      stores.push(tenant.getStore());
      tenant.enterWith('batch');
      count += names.length;
    };
    await bus.work(Job, handle, { batch: { size: 2, waitMs: 20 }, order: 'none' }).ready();
    await Promise.all(['a', 'b', 'c'].map((name) => bus.enqueue(Job, name)));
    await until('all are handled', () => count === 3);
    expect(new Set(stores)).toEqual(new Set([undefined]));
  });

  it('sees the store that its own guard entered, and not that of the previous message', async () => {
    const before: unknown[] = [];
    const canActivate = (context: ExecutionContext): boolean => {
      before.push(tenant.getStore());
      tenant.enterWith(context.getArgByIndex(0));
      return true;
    };
    const bus = await start(engine(), { provide: APP_GUARD, useValue: { canActivate } });
    await Promise.all(['a', 'b', 'c'].map((name) => bus.publish(Changed, name, { key: 'same' })));
    await until('all are handled', () => seen.length === 3);
    expect([before, seen]).toEqual([
      [undefined, undefined, undefined],
      ['a', 'b', 'c'],
    ]);
  });
});
