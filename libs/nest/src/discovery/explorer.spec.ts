import 'reflect-metadata';
import {
  type ExecutionContext,
  Inject,
  Injectable,
  Module,
  type Provider,
  Scope,
  SetMetadata,
  UseGuards,
} from '@nestjs/common';
import { LazyModuleLoader, Reflector } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, Respond, TrunklineModule, call, json } from '../index.js';

const Echo = call('echo', { request: json<string>(), reply: json<string>() });

let app: TestingModule | undefined;
let warnings: string[];
afterEach(async () => {
  await app?.close();
  app = undefined;
});

async function start(...providers: Provider[]): Promise<TestingModule> {
  warnings = [];
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const builder = Test.createTestingModule({
    imports,
    providers: [...providers, { provide: 'SUFFIX', useValue: '!' }],
  });
  app = await (await builder.setLogger(logger).compile()).init();
  return app;
}

const echo = (text: string) => app!.get(Bus).request(Echo, text);

/** Wraps a method and copies no metadata. */
function Loud(_target: object, _key: string, descriptor: PropertyDescriptor): void {
  const inner = descriptor.value;
  descriptor.value = function (text: string) {
    return inner.call(this, text).toUpperCase();
  };
}

/** Replaces a method with a getter that binds it. */
function Bound(_target: object, _key: string, { value }: PropertyDescriptor): PropertyDescriptor {
  return {
    configurable: true,
    get() {
      return value.bind(this);
    },
  };
}

@Injectable()
class Guard {
  canActivate(context: ExecutionContext): boolean {
    return context.getArgByIndex(0) !== new Reflector().get('banned', context.getHandler());
  }
}

describe.each([Scope.DEFAULT, Scope.REQUEST, Scope.TRANSIENT])(
  'a handler of scope %d runs with its dependencies and guard',
  (scope) => {
    @Injectable({ scope })
    class Base {
      constructor(@Inject('SUFFIX') readonly suffix: string) {}
    }

    class Wrapped extends Base {
      @Loud
      @UseGuards(new Guard())
      @Respond(Echo)
      @SetMetadata('banned', 'intruder')
      echo(text: string): string {
        return text + this.suffix;
      }
    }

    class Rebound extends Base {
      constructor(@Inject('SUFFIX') suffix: string) {
        super(suffix);
        this.echo = this.echo.bind(this);
      }

      @Respond(Echo)
      @UseGuards(Guard)
      @SetMetadata('banned', 'intruder')
      echo(text: string): string {
        return text + this.suffix;
      }
    }

    class Getter extends Base {
      @Bound
      @Respond(Echo)
      @UseGuards(new Guard())
      @SetMetadata('banned', 'intruder')
      echo(text: string): string {
        return text + this.suffix;
      }
    }

    it.each([
      ['below a wrapping decorator', Wrapped, 'A!'],
      ['when its constructor binds it', Rebound, 'a!'],
      ['when a decorator turns it into a getter', Getter, 'a!'],
      ['when a factory creates it', { provide: Wrapped, scope, useFactory: () => new Wrapped('?') }, 'A?'],
    ])('%s', async (_, provider, reply) => {
      await start(provider);
      expect(await echo('a')).toBe(reply);
      await expect(echo('intruder')).rejects.toThrow('FORBIDDEN');
    });
  },
);

describe('start-up reports', () => {
  class Plain {
    @Respond(Echo)
    echo(text: string): string {
      return text;
    }
  }

  it('a handler whose guard class a wrapping decorator hides from Nest', async () => {
    class Hidden {
      @Loud
      @Respond(Echo)
      @UseGuards(Guard)
      echo(text: string): string {
        return text;
      }
    }
    await expect(start(Hidden)).rejects.toThrow(/the guard Guard cannot run.*wraps the method.*at Hidden\.echo/);
  });

  it('an override without a decorator', async () => {
    class Child extends Plain {
      override echo(): string {
        return 'child';
      }
    }
    await start(Child);
    expect(warnings).toEqual([expect.stringMatching(/^Child\.echo is not bound: it overrides Plain\.echo/)]);
  });

  it('a static method, a method named by a symbol, and a method of a guard', async () => {
    const key = Symbol('key');
    class Listening extends Plain {
      canActivate = () => true;
    }
    @UseGuards(Listening)
    class Odd {
      @Respond(Echo)
      static echo(text: string): string {
        return text;
      }

      @Respond(Echo)
      [key](text: string): string {
        return text;
      }
    }
    await start(Odd);
    expect(warnings.map((text) => text.split(' is not bound')[0]).toSorted()).toEqual([
      'Listening.echo',
      'Odd.Symbol(key)',
      'Odd.echo',
    ]);
  });

  it('the handlers that a request-scoped factory under another token may create', async () => {
    await start({ provide: 'HANDLER', scope: Scope.REQUEST, useFactory: () => new Plain() });
    expect(warnings).toEqual([expect.stringMatching(/Plain\.echo.*HANDLER/)]);
  });

  it('nothing when every handler of the application is bound', async () => {
    await start(class Inheriting extends Plain {});
    expect([await echo('a'), warnings]).toEqual(['a', []]);
  });
});

describe('a lazy module', () => {
  @Injectable()
  class Late {
    constructor(@Inject('LATE') readonly suffix: string) {}

    @Respond(Echo)
    @UseGuards(Guard)
    @SetMetadata('banned', 'intruder')
    echo(text: string): string {
      return text + this.suffix;
    }
  }

  function moduleOf(...providers: Provider[]) {
    @Module({ providers })
    class Lazy {}
    return Lazy;
  }
  const load = (module: ReturnType<typeof moduleOf>) => app!.get(LazyModuleLoader).load(() => module);

  it('has its handlers consuming when load resolves, and only once', async () => {
    await start();
    const lazy = moduleOf(Late, { provide: 'LATE', useValue: '?' });
    await load(lazy);
    await load(lazy);
    expect(app?.get(Bus).health().lanes).toMatchObject([{ name: 'respond echo', state: 'running' }]);
    expect(await echo('a')).toBe('a?');
    await expect(echo('intruder')).rejects.toThrow('FORBIDDEN');
  });

  it('is not bound while it is still loading', async () => {
    await start();
    let finish: ((suffix: string) => void) | undefined;
    let loading: Promise<unknown> | undefined;
    await new Promise<void>((begun) => {
      const useFactory = () => new Promise((resolve) => ((finish = resolve), begun()));
      loading = load(moduleOf(Late, { provide: 'LATE', useFactory }));
    });
    await load(moduleOf());
    finish?.('?');
    await loading;
    expect(await echo('a')).toBe('a?');
  });

  it('is not bound after it failed to load', async () => {
    await start();
    const useFactory = () => Promise.reject(new Error('no database'));
    await expect(load(moduleOf(Late, { provide: 'LATE', useFactory }))).rejects.toThrow('no database');
    await load(moduleOf());
    expect(app?.get(Bus).health().lanes).toEqual([]);
  });

  it('fails to load if a handler is misused', async () => {
    await start();
    const misused = moduleOf({ provide: 'HANDLER', useFactory: () => new Late('?') });
    await expect(load(misused)).rejects.toThrow(/the guard Guard cannot run.*at Late\.echo/);
    expect(app?.get(Bus).health().lanes).toEqual([]);
  });
});
