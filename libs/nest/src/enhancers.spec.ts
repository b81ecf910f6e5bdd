import 'reflect-metadata';
import { AsyncLocalStorage } from 'node:async_hooks';
import { Injectable, type Provider } from '@nestjs/common';
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { of, throwError } from 'rxjs';
import { memory } from '@trunkline/engine-memory';
import { Bus, Respond, TrunklineModule, call, json } from './index.js';

const Ask = call('ask', { request: json<string>(), reply: json<unknown>() });

let app: TestingModule;
afterEach(() => app.close());

async function answering(answer: (said: string) => unknown, ...providers: Provider[]) {
  @Injectable()
  class Handler {
    readonly #answer = answer;

    @Respond(Ask)
    ask(said: string): unknown {
      return this.#answer(said);
    }
  }
  const imports = [TrunklineModule.forRoot({ service: 'test', engine: memory() })];
  app = await Test.createTestingModule({ imports, providers: [Handler, ...providers] }).compile();
  app.useLogger(false);
  await app.init();
  return (said: string): Promise<unknown> => app.get(Bus).request(Ask, said);
}

const echo = (said: string): string => said;
const fail = (): never => {
  throw new Error('no');
};

describe('a handler whose only enhancer is a global', () => {
  it('guard is guarded', async () => {
    const ask = await answering(echo, { provide: APP_GUARD, useValue: { canActivate: () => false } });
    await expect(ask('a')).rejects.toThrow(/Forbidden/);
  });

  it.each([
    ['pipe', { provide: APP_PIPE, useValue: { transform: () => 'other' } }],
    ['interceptor', { provide: APP_INTERCEPTOR, useValue: { intercept: () => of('other') } }],
  ])('%s goes through it', async (_, provider) => {
    const ask = await answering(echo, provider);
    expect(await ask('a')).toBe('other');
  });
});

describe.each([
  ['directly', []],
  ["in Nest's way", [{ provide: APP_GUARD, useValue: { canActivate: () => true } }]],
])('a handler that is called %s', (_, guards: Provider[]) => {
  it('answers and fails at once, by promise or by observable, and its filter hears of it', async () => {
    const good = [() => 1, async () => 1, () => of(0, 1), async () => of(0, 1)];
    const broken = throwError(() => new Error('no'));
    const ways = [...good, fail, async () => fail(), () => broken, async () => broken];
    const filter = { provide: APP_FILTER, useValue: { catch: ({ message }: Error) => message } };
    const ask = await answering((at) => ways[Number(at)]!(), filter, ...guards);
    expect(await Promise.all(Object.keys(ways).map(ask))).toEqual([1, 1, 1, 1, 'no', 'no', 'no', 'no']);
  });

  it('leaves nothing in an AsyncLocalStorage for the next message', async () => {
    const tenant = new AsyncLocalStorage<string>();
    const enter = (said: string): string | null => {
      const found = tenant.getStore() ?? null;
      tenant.enterWith(said);
      return found;
    };
    const ask = await answering(enter, ...guards);
    const tenants = Array.from({ length: 20 }, (__, at) => `tenant ${at}`);
    expect(await Promise.all(tenants.map(ask))).toEqual(tenants.map(() => null));
  });
});
