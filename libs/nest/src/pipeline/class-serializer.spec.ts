import 'reflect-metadata';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type CallHandler, ClassSerializerInterceptor, Controller, Injectable, type Provider } from '@nestjs/common';
import { Scope, StandardSchemaSerializerInterceptor, UseInterceptors } from '@nestjs/common';
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE, Reflector } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { Exclude, Transform } from 'class-transformer';
import { IsInt } from 'class-validator';
import { map } from 'rxjs';
import { z } from 'zod';
import { Bus, Respond, TrunklineModule, type TrunklineModuleOptions, Work, call, dto, json, queue } from '../index.js';

class Account {
  id = '7';
  @Exclude({ toPlainOnly: true }) passwordHash = 'not-for-clients';
}
const Find = call('find', { request: json(), reply: json() });
const Own = call('own', { request: json(), reply: json() });
const List = call.stream('list', { request: json(), item: json() });
const Export = queue('export', json(), { tracked: true, result: json() });

@Controller()
class Accounts {
  @Respond(Find)
  find() {
    return new Account();
  }
  @Respond(Own)
  @UseInterceptors(ClassSerializerInterceptor)
  own() {
    return new Account();
  }
  @Respond(List)
  async *list() {
    yield* [new Account(), new Account()];
  }
  @Work(Export)
  export() {
    return new Account();
  }
  @Work(queue('notify', json()))
  notify() {}
}

class Envelope {
  intercept = (_: unknown, next: CallHandler) => next.handle().pipe(map((data) => ({ data })));
}
class Crashing {
  intercept = (context: { request(): never }) => context.request();
}
class Denying {
  canActivate = () => false;
}
@Injectable()
class RoleSerializer extends ClassSerializerInterceptor {}

const serializer = { provide: APP_INTERCEPTOR, useClass: ClassSerializerInterceptor };
let app: TestingModule;
afterEach(() => app.close());

async function start(
  globalEnhancers: TrunklineModuleOptions['globalEnhancers'],
  providers: Provider[],
  controllers: (new () => object)[] = [],
) {
  const warnings: string[] = [];
  const imports = [TrunklineModule.forRoot({ service: 'accounts', engine: memory(), globalEnhancers })];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  app = await Test.createTestingModule({ imports, providers, controllers }).setLogger(logger).compile();
  await app.init();
  return { bus: app.get(Bus), warnings };
}

describe.each(['provider', 'controller'])('a list of global enhancers, on a %s', (host) => {
  const fromFactory = { provide: APP_INTERCEPTOR, useFactory: () => new ClassSerializerInterceptor(new Reflector()) };

  it.each([
    ['a singleton', serializer],
    ['a subclass', { ...serializer, useClass: RoleSerializer }],
    ['a request-scoped class', { ...serializer, scope: Scope.REQUEST }],
    ['a request-scoped factory', { ...fromFactory, scope: Scope.REQUEST }],
  ])('runs %s on replies, results and items, and no other enhancer', async (_, listed) => {
    const others = [Scope.DEFAULT, Scope.REQUEST].flatMap((scope) => [
      { provide: APP_INTERCEPTOR, useClass: Envelope, scope },
      { provide: APP_GUARD, useClass: Denying, scope },
      { provide: APP_PIPE, useFactory: () => ({ transform: () => Promise.reject(new Error('piped')) }), scope },
      { provide: APP_FILTER, useFactory: () => ({ catch: () => 'filtered' }), scope },
    ]);
    const [providers, controllers] = host === 'provider' ? [[Accounts], []] : [[], [Accounts]];
    const { bus, warnings } = await start([ClassSerializerInterceptor], [...providers, listed, ...others], controllers);
    await bus.enqueue(Export, {}, { id: 'a' });
    const items: unknown[] = [];
    for await (const item of bus.requestStream(List, {})) items.push(item);
    const [reply, result] = [await bus.request(Find, {}), await bus.job(Export, 'a').result()];
    const safe = { id: '7' };
    expect({ reply, result, items, warnings }).toEqual({
      reply: safe,
      result: safe,
      items: [safe, safe],
      warnings: [],
    });
  });
});

it.each([
  ['a listed class has a provider', APP_INTERCEPTOR, [serializer]],
  ['it is of another kind', APP_GUARD, []],
])("does not run an enhancer's factory if %s", async (_, provide, providers) => {
  const useFactory = () => Promise.reject(new Error('there is no HTTP request'));
  const scoped = { provide, useFactory, scope: Scope.REQUEST };
  const { bus } = await start([ClassSerializerInterceptor], [Accounts, ...providers, scoped]);
  expect(await bus.request(Find, {})).toMatchObject({ id: '7' });
});

it('runs a listed guard', async () => {
  const { bus, warnings } = await start([Denying], [Accounts, { provide: APP_GUARD, useClass: Denying }]);
  await expect(bus.request(Find, {})).rejects.toThrow('FORBIDDEN');
  expect(warnings).toEqual([expect.stringContaining('or remove it from globalEnhancers')]);
});

it("runs a dto() reply's @Transform twice, and turns bytes into an object, as the manual says", async () => {
  class Price {
    @Transform(({ value }) => value * 10) @IsInt() cents = 1;
  }
  const GetPrice = call('price', { request: json(), reply: dto(Price) });
  @Injectable()
  class Prices {
    @Respond(GetPrice)
    price() {
      return new Price();
    }
    @Respond(Find)
    bytes() {
      return Uint8Array.of(7);
    }
  }
  const { bus } = await start([ClassSerializerInterceptor], [Prices, serializer]);
  expect(await bus.request(GetPrice, {})).toEqual({ cents: 100 });
  expect(await bus.request(Find, {})).toEqual({ 0: 7 });
});

describe('a skipped global serializer', () => {
  it.each([
    [false, serializer],
    [{ interceptors: false }, serializer],
    [false, { ...serializer, useClass: RoleSerializer, scope: Scope.REQUEST }],
  ])('is named once under %j, with the handlers that it would protect', async (option, provider) => {
    const { warnings } = await start(option, [Accounts, provider]);
    const names = /ClassSerializerInterceptor,? does not run on Accounts.find, Accounts.list, Accounts.export, so/;
    expect(warnings).toEqual([expect.stringMatching(names)]);
    expect(warnings[0]).toContain(`globalEnhancers: [${provider.useClass.name}]`);
  });

  @Injectable()
  @UseInterceptors(new RoleSerializer(new Reflector()))
  class Protected {
    @Respond(Find)
    find() {}
  }

  it.each([
    ['the list is empty', [], [Accounts, serializer]],
    ['the list has other classes', [Denying], [Accounts, serializer]],
    ['only guards are off', { guards: false }, [Accounts, serializer]],
    ['there is none', false, [Accounts, { provide: APP_INTERCEPTOR, useClass: Envelope }]],
    ['every handler has its own', false, [Protected, serializer]],
  ])('is not named if %s', async (_, option, providers) => {
    expect((await start(option, providers)).warnings).toEqual([]);
  });
});

it.each([Envelope, Crashing])('warnings about %p advise a list that keeps the serializer', async (useClass) => {
  const { bus, warnings } = await start(undefined, [Accounts, { provide: APP_INTERCEPTOR, useClass }, serializer]);
  await bus.request(Find, {}).catch(() => {});
  const advice = expect.stringMatching(/globalEnhancers: \[ClassSerializerInterceptor\].*@Exclude\(\)/);
  expect(warnings).toEqual([advice, advice]);
  expect(warnings.join()).not.toContain('interceptors: false');
});

describe('a global StandardSchemaSerializerInterceptor', () => {
  const useValue = new StandardSchemaSerializerInterceptor(new Reflector(), { schema: z.object({ id: z.string() }) });
  const providers = [Accounts, { provide: APP_INTERCEPTOR, useValue }];

  it.each([undefined, false])('is kept by the advice for globalEnhancers: %p', async (option) => {
    const { bus, warnings } = await start(option, providers);
    await bus.request(Find, {});
    expect(warnings).toEqual([expect.stringContaining('globalEnhancers: [StandardSchemaSerializerInterceptor]')]);
    expect(warnings[0]).toContain('fields that their schema omits');
  });

  it('is advised together with the other serializer', async () => {
    const { warnings } = await start(undefined, [...providers, serializer]);
    expect(warnings[0]).toContain('[StandardSchemaSerializerInterceptor, ClassSerializerInterceptor]');
  });

  it('runs on the items of a stream if it is listed', async () => {
    const { bus, warnings } = await start([StandardSchemaSerializerInterceptor], providers);
    const items: unknown[] = [];
    for await (const item of bus.requestStream(List, {})) items.push(item);
    expect({ items, warnings }).toEqual({ items: [{ id: '7' }, { id: '7' }], warnings: [] });
  });
});

describe('a listed serializer that is not registered', () => {
  it('is named with the handlers that return json() without one', async () => {
    const { warnings } = await start([ClassSerializerInterceptor], [Accounts]);
    expect(warnings).toEqual([
      expect.stringMatching(/not registered.* on Accounts.find, Accounts.list, Accounts.export, so/),
    ]);
  });

  it('is not named if no handler returns json()', async () => {
    class Typed {
      @Respond(call('typed', { request: json(), reply: dto(Account) }))
      find() {
        return new Account();
      }
      @Work(queue('tracked', json(), { tracked: true }))
      work() {}
    }
    expect((await start([ClassSerializerInterceptor], [Typed])).warnings).toEqual([]);
  });
});
