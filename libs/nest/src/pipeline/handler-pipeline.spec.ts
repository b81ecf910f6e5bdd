import 'reflect-metadata';
import {
  type CallHandler,
  Catch,
  Controller,
  type ExecutionContext,
  Inject,
  Injectable,
  type LoggerService,
  Module,
  type ModuleMetadata,
  Scope,
  UseFilters,
  UseGuards,
  UseInterceptors,
  UsePipes,
} from '@nestjs/common';
import { ExternalContextCreator, REQUEST } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { throwError } from 'rxjs';
import {
  Bus,
  CallFailed,
  Key,
  Payload,
  Respond,
  TrunklineModule,
  type TrunklineRequest,
  call,
  json,
} from '../index.js';

const Echo = call('echo', { request: json<string>(), reply: json<unknown>() });
const Other = call('other', { request: json<string>(), reply: json<unknown>() });
const FIELDS = ['filtersContextCreator', 'interceptorsContextCreator', 'interceptorsConsumer', 'externalErrorProxy'];

let started: TestingModule | undefined;
afterEach(async () => {
  await started?.close();
  started = undefined;
});

async function start(metadata: ModuleMetadata, hidden?: string, warnings: string[] = []) {
  const imports = [TrunklineModule.forRoot({ service: 'test', engine: memory() }), ...(metadata.imports ?? [])];
  const logger: LoggerService = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const app = await Test.createTestingModule({ ...metadata, imports })
    .setLogger(logger)
    .compile();
  const contexts = app.get(ExternalContextCreator);
  if (hidden !== undefined) Reflect.deleteProperty(contexts, hidden);
  await app.init();
  started = app;
  expect(Object.hasOwn(contexts, 'getContextModuleKey')).toBe(false);
  return (text: string, contract = Echo): Promise<unknown> => app.get(Bus).request(contract, text);
}

@Injectable()
class Guard {
  canActivate(context: ExecutionContext): boolean {
    return context.getArgByIndex(0) !== 'intruder';
  }
}

@Injectable()
class Interceptor {
  intercept(context: ExecutionContext, next: CallHandler) {
    return context.getArgByIndex(0) === 'intercept'
      ? throwError(() => new CallFailed('INTERCEPTED', ''))
      : next.handle();
  }
}

@Injectable()
class Pipe {
  transform(value: unknown): unknown {
    return typeof value === 'string' ? value.toUpperCase() : value;
  }
}

@Catch(RangeError)
class Filter {
  catch({ message }: RangeError): unknown {
    return message === 'RETHROW' ? throwError(() => new CallFailed('RETHROWN', '')) : 'filtered';
  }
}

it.each(FIELDS)('the start fails, without a warning, if Nest hides the private field %s', async (field) => {
  class Handler {
    @Respond(Echo)
    echo(): void {}
  }
  const warnings: string[] = [];
  await expect(start({ providers: [Handler] }, field, warnings)).rejects.toMatchObject({
    code: 'UNSUPPORTED',
    message: expect.stringMatching(new RegExp(`@nestjs/core.*${field}.*upgrade Trunkline`)),
  });
  expect(warnings).toEqual([]);
});

describe('a class with enhancers', () => {
  it.each([
    ['provider', Scope.DEFAULT],
    ['controller', Scope.DEFAULT],
    ['provider', Scope.REQUEST],
    ['controller', Scope.REQUEST],
  ])('every enhancer runs on a %s with scope %d', async (kind, scope) => {
    @UseGuards(Guard)
    @UseInterceptors(Interceptor)
    @UseFilters(Filter)
    class Handler {
      @Respond(Echo)
      @UsePipes(Pipe)
      echo(text: string): string {
        if (text === 'THROW' || text === 'RETHROW') throw new RangeError(text);
        if (text === 'FAIL') throw new CallFailed('FAILED', '');
        return text;
      }
    }
    (kind === 'provider' ? Injectable({ scope }) : Controller({ scope }))(Handler);
    const request = await start({ [`${kind}s`]: [Handler] });
    expect(await request('hello')).toBe('HELLO');
    expect(await request('throw')).toBe('filtered');
    await expect(request('intruder')).rejects.toThrow('FORBIDDEN');
    await expect(request('intercept')).rejects.toThrow('INTERCEPTED');
    await expect(request('rethrow')).rejects.toThrow('RETHROWN');
    await expect(request('fail')).rejects.toThrow('FAILED');
  });
});

describe('a handler', () => {
  it('keeps its own parameters when another class has the same name', async () => {
    const First = (() => {
      class Handler {
        @Respond(Echo)
        handle(text: string): string {
          return text;
        }
      }
      return Handler;
    })();
    const Second = (() => {
      class Handler {
        @Respond(Other)
        handle(text: string, @Key() key: string | null): unknown {
          return [text, key];
        }
      }
      return Handler;
    })();
    Object.defineProperty(Second, 'name', { value: First.name });
    const request = await start({ providers: [First, Second] });
    expect([await request('a'), await request('b', Other)]).toEqual(['a', ['b', null]]);
  });

  it.each([Scope.DEFAULT, Scope.REQUEST])(
    'runs a pipe class of scope %d that a parameter decorator names',
    async (scope) => {
      @Injectable({ scope })
      class Suffix {
        constructor(@Inject('SUFFIX') readonly suffix: string) {}

        transform(value: string): string {
          return value + this.suffix;
        }
      }
      class Base {
        @Respond(Echo)
        echo(@Payload(Suffix) text: string): string {
          return text;
        }
      }
      class Handler extends Base {}
      const request = await start({ providers: [Handler, { provide: 'SUFFIX', useValue: '!' }] });
      expect(await request('a')).toBe('a!');
    },
  );

  it('is request-scoped under a token that another module also provides', async () => {
    @Injectable({ scope: Scope.REQUEST })
    class Handler {
      constructor(@Inject(REQUEST) readonly request: TrunklineRequest) {}

      @Respond(Echo)
      echo(): unknown {
        return this.request.payload;
      }
    }
    const moduleOf = (provider: object) => {
      @Module({ providers: [{ provide: 'SHARED', ...provider } as never] })
      class Feature {}
      return Feature;
    };
    const imports = [moduleOf({ useValue: 1 }), moduleOf({ useClass: Handler }), moduleOf({ useValue: 2 })];
    const request = await start({ imports });
    expect([await request('a'), await request('b')]).toEqual(['a', 'b']);
  });
});

describe('a handler that a factory provides', () => {
  class Guarded {
    @Respond(Echo)
    @UseGuards(Guard)
    echo(text: string): string {
      return text;
    }
  }

  it('fails at start-up if Nest would skip its guard', async () => {
    const providers = [{ provide: 'HANDLER', useFactory: () => new Guarded() }];
    await expect(start({ providers })).rejects.toThrow(/the guard Guard cannot run.*list Guarded directly/);
  });

  it('fails at start-up if Nest would skip its pipe', async () => {
    class Piped {
      @Respond(Echo)
      @UsePipes(Pipe)
      echo(text: string): string {
        return text;
      }
    }
    const providers = [{ provide: 'HANDLER', useFactory: () => new Piped() }];
    await expect(start({ providers })).rejects.toThrow(/the pipe Pipe cannot run.*at Piped\.echo/);
  });

  it('keeps its guard if the factory only returns a class provider of another module', async () => {
    @Module({ providers: [Guarded], exports: [Guarded] })
    class Feature {}
    const providers = [{ provide: 'HANDLER', inject: [Guarded], useFactory: (handler: Guarded) => handler }];
    const request = await start({ imports: [Feature], providers });
    await expect(request('intruder')).rejects.toThrow('FORBIDDEN');
  });
});
