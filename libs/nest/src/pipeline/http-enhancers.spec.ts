import 'reflect-metadata';
import {
  type ArgumentsHost,
  BadGatewayException,
  type CallHandler,
  Catch,
  Injectable,
  InternalServerErrorException,
  NotFoundException,
  type Provider,
  Scope,
  UseGuards,
} from '@nestjs/common';
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE, ApplicationConfig } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { catchError, of, throwError } from 'rxjs';
import { BatchFailed, Bus, CallFailed, Reject, Respond, RetryLater, TrunklineModule, Work } from '../index.js';
import { call, fixed, json, queue } from '../index.js';
import { createTestBus } from '../testing/index.js';

const Job = queue('jobs', json<string>(), { retry: { attempts: 3, backoff: fixed(10) } });
const Batch = queue('batch', json<string>(), { retry: { attempts: 1 } });
const Echo = call('echo', { request: json<string>(), reply: json<string>() });

let app: TestingModule | undefined;
let warnings: string[];
afterEach(async () => {
  await app?.close();
  app = undefined;
});

async function start(providers: Provider[], options = {}) {
  warnings = [];
  const test = await createTestBus();
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), globalEnhancers: true, ...options })];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const module = await test.override(Test.createTestingModule({ imports, providers }).setLogger(logger)).compile();
  app = await module.init();
  return { test, bus: module.get(Bus) };
}

/** Runs one job of each kind, and returns how often each ran and the text of its dead letter. */
async function outcomesWith(enhancer: Provider) {
  const runs: Record<string, number> = {};

  @Injectable()
  class Worker {
    @Work(Job)
    work(kind: string): void {
      runs[kind] = (runs[kind] ?? 0) + 1;
      if (kind === 'reject') throw new Reject('no such order');
      if (kind === 'later') throw new RetryLater(3_600_000);
      throw new Error('card declined');
    }
  }
  const { test, bus } = await start([Worker, enhancer]);
  for (const kind of ['reject', 'later', 'error']) await bus.enqueue(Job, kind, { key: kind });
  await test.time.advance(1_000);
  const letters = await test.deadLetters(Job);
  return { runs, dead: Object.fromEntries(letters.map(({ payload, error }) => [payload, error.text])) };
}

const filter = (handle: (error: Error, host: ArgumentsHost) => unknown) => ({
  provide: APP_FILTER,
  useValue: { catch: handle },
});
const respond = (error: Error, host: ArgumentsHost) => host.switchToHttp().getResponse().status(500).json(error);
const UNCHANGED = {
  runs: { reject: 1, later: 1, error: 3 },
  dead: { reject: expect.stringContaining('no such order'), error: expect.stringContaining('card declined') },
};

describe('a catch-all filter', () => {
  it.each([
    ['crashes', respond],
    ['crashes asynchronously', async (error: Error, host: ArgumentsHost) => respond(error, host)],
    ['resolves with nothing', async () => {}],
    ['throws a generic error', () => throwError(() => new InternalServerErrorException())],
  ])('that %s changes no outcome', async (_, handle) => {
    expect(await outcomesWith(filter(handle))).toEqual(UNCHANGED);
  });

  it('is logged once when it crashes', async () => {
    await outcomesWith(filter(respond));
    expect(warnings).toEqual([
      expect.stringMatching(/exception filter of Worker\.work failed.*status is not a function/),
    ]);
  });

  it('handles errors, but not outcomes', async () => {
    expect(await outcomesWith(filter(() => 'handled'))).toEqual({
      runs: { reject: 1, later: 1, error: 1 },
      dead: { reject: UNCHANGED.dead.reject },
    });
  });

  it.each([new Reject('translated'), new NotFoundException('translated')])(
    'can translate an error to %s',
    async (error) => {
      const { runs, dead } = await outcomesWith(filter(() => Promise.reject(error)));
      expect([runs['error'], dead['error']]).toEqual([1, expect.stringContaining('translated')]);
    },
  );
});

it('does not pass CallFailed and BatchFailed to a catch-all filter', async () => {
  @Injectable()
  class Handlers {
    @Respond(Echo)
    echo(): string {
      throw new CallFailed('NO_FUNDS', 'not enough');
    }

    @Work(Batch, { batch: { size: 1 } })
    batch(): void {
      throw new BatchFailed(new Map([[0, new Error('bad row')]]));
    }
  }
  const { test, bus } = await start([Handlers, filter(() => 'handled')]);
  await expect(bus.request(Echo, 'a')).rejects.toThrow('NO_FUNDS');
  await bus.enqueue(Batch, 'a');
  await test.idle();
  expect(await test.deadLetters(Batch)).toMatchObject([{ error: { text: expect.stringContaining('bad row') } }]);
});

it('passes an outcome to a filter that names its class', async () => {
  @Catch(Reject)
  class Forgiving {
    catch = () => 'handled';
  }
  const { dead } = await outcomesWith({ provide: APP_FILTER, useClass: Forgiving });
  expect(Object.keys(dead)).toEqual(['error']);
});

it.each([
  ['replaces', () => throwError(() => new BadGatewayException())],
  ['swallows', () => of({ success: false })],
])('keeps Reject and RetryLater when an interceptor %s every error', async (_, recover) => {
  const intercept = (_context: unknown, next: CallHandler) => next.handle().pipe(catchError(recover));
  expect(await outcomesWith({ provide: APP_INTERCEPTOR, useValue: { intercept } })).toMatchObject({
    runs: { reject: 1, later: 1 },
    dead: { reject: UNCHANGED.dead.reject },
  });
});

it('reports a responder that still hangs a minute after its interceptor has responded', async () => {
  let release: ((reply: string) => void) | undefined;

  @Injectable()
  class Hanging {
    @Respond(Echo)
    echo(): Promise<string> {
      return new Promise((resolve) => (release = resolve));
    }
  }
  const intercept = (_: unknown, next: CallHandler) => {
    next.handle().subscribe();
    return of('early');
  };
  const { test, bus } = await start([Hanging, { provide: APP_INTERCEPTOR, useValue: { intercept } }]);
  expect(await bus.request(Echo, 'a')).toBe('early');
  await test.time.advance(70_000);
  const health = JSON.stringify(bus.health());
  release?.('late');
  expect(health).toContain('still running after 60 s');
});

describe.each([Scope.DEFAULT, Scope.REQUEST])('globalEnhancers, for a handler of scope %d,', (scope) => {
  it.each([
    [true, ['guard', 'own guard', 'interceptor', 'pipe', 'filter']],
    [false, ['own guard']],
    [{ guards: false, filters: false }, ['own guard', 'interceptor', 'pipe']],
  ])('of %j runs %j', async (globalEnhancers, expected) => {
    const ran = new Set<string>();

    @Injectable({ scope })
    class Handler {
      @Respond(Echo)
      @UseGuards({ canActivate: () => Boolean(ran.add('own guard')) })
      echo(): string {
        throw new Error('no');
      }
    }
    const intercept = (_: unknown, next: CallHandler) => (ran.add('interceptor'), next.handle());
    const globals = [
      { provide: APP_GUARD, useValue: { canActivate: () => Boolean(ran.add('guard')) } },
      { provide: APP_INTERCEPTOR, useValue: { intercept } },
      { provide: APP_PIPE, useValue: { transform: (value: unknown) => (ran.add('pipe'), value) } },
      filter(() => void ran.add('filter')),
    ];
    const { bus } = await start([Handler, ...globals], { globalEnhancers });
    await expect(bus.request(Echo, 'a')).rejects.toThrow('no');
    expect([...ran]).toEqual(expected);
    expect(app?.get(ApplicationConfig).getGlobalGuards()).toHaveLength(1); // HTTP routes keep it.
  });
});

it.each(['false', null, { guard: false }, { guards: 'false' }, [undefined], [{}], [() => true]].map((each) => [each]))(
  'rejects globalEnhancers: %j',
  async (globalEnhancers) => {
    await expect(start([], { globalEnhancers })).rejects.toThrow('globalEnhancers must be');
  },
);
