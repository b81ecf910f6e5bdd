import 'reflect-metadata';
import { setImmediate } from 'node:timers/promises';
import { Controller, type INestMicroservice } from '@nestjs/common';
import { APP_FILTER, APP_GUARD, APP_INTERCEPTOR, APP_PIPE, ExternalContextCreator } from '@nestjs/core';
import { ExternalErrorProxy } from '@nestjs/core/helpers/external-proxy.js';
import { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import { BaseRpcExceptionFilter, EventPattern, Server } from '@nestjs/microservices';
import { RpcExceptionsHandler } from '@nestjs/microservices/exceptions/rpc-exceptions-handler.js';
import { ListenersController } from '@nestjs/microservices/listeners-controller.js';
import { Test } from '@nestjs/testing';
import { afterEach, expect, it, jest } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { throwError } from 'rxjs';
import { Bus, RetryLater, Subscribe, TrunklineModule, json, topic } from '../index.js';
import { TrunklineServer } from '../transport/index.js';

const Placed = topic('placed', json<number>());
const Paid = topic('paid', json<number>());
// These are read before the first server wraps them.
const nestHandle = Reflect.get(RpcExceptionsHandler.prototype, 'handle');
const nestRegister = Reflect.get(ListenersController.prototype, 'registerPatternHandlers');
const nestIntercept = Reflect.get(InterceptorsConsumer.prototype, 'intercept');
const nestSetFilters = Reflect.get(RpcExceptionsHandler.prototype, 'setCustomFilters');

let app: INestMicroservice | undefined;
afterEach(async () => {
  await app?.close();
  app = undefined;
  jest.restoreAllMocks();
});

/** `changeNest` stands for a later version of Nest. */
async function start(changeNest: (contexts: ExternalContextCreator) => unknown, globalEnhancer?: object) {
  const logged: string[] = [];
  const handled: string[] = [];
  @Controller()
  class Orders {
    @Subscribe(Placed) placed(): void {
      handled.push('placed');
    }
    @Subscribe(Paid) paid(): void {}
    @EventPattern('paid') paidEvent(): void {
      handled.push('paid');
    }
  }
  const log = (text: unknown) => logged.push(String(text));
  const engine = memory();
  const tokens = globalEnhancer === undefined ? [] : [APP_GUARD, APP_INTERCEPTOR, APP_PIPE, APP_FILTER];
  const module = await Test.createTestingModule({
    imports: [TrunklineModule.forRoot({ service: 'shop', engine, globalEnhancers: true })],
    controllers: [Orders],
    providers: tokens.map((provide) => ({ provide, useValue: globalEnhancer })),
  })
    .setLogger({ log() {}, warn: log, error: log })
    .compile();
  const strategy = new TrunklineServer({ service: 'billing', engine });
  changeNest(module.get(ExternalContextCreator));
  app = module.createNestMicroservice({ strategy });
  if (globalEnhancer !== undefined) app.registerPreRequestHook(Reflect.get(globalEnhancer, 'hook'));
  await app.listen();
  await setImmediate(); // The check needs no timer or I/O.
  return { logged, handled, bus: app.get(Bus) };
}

it("logs nothing on today's Nest, and runs none of the application's code", async () => {
  const called = jest.fn();
  const enhancer = { canActivate: called, intercept: called, transform: called, catch: called, hook: called };
  const { logged, handled } = await start(() => {}, enhancer);
  expect({ logged, handled, calls: called.mock.calls.length }).toEqual({ logged: [], handled: [], calls: 0 });
});

it.each<[change: string, changeNest: Parameters<typeof start>[0], warnings: RegExp[]]>([
  [
    'bypasses the wrapped dispatch of filters',
    () => jest.spyOn(RpcExceptionsHandler.prototype, 'handle').mockImplementation(nestHandle),
    [/microservices: RetryLater and Reject may not reach/],
  ],
  [
    "masks an event's error",
    () =>
      jest
        .spyOn(BaseRpcExceptionFilter.prototype, 'catch')
        .mockImplementation((error) =>
          throwError(() => (error instanceof RetryLater ? error : 'Internal server error')),
        ),
    [/microservices: a handler's own error may not reach/],
  ],
  [
    'hides the classes that a filter names',
    () =>
      jest.spyOn(RpcExceptionsHandler.prototype, 'setCustomFilters').mockImplementation(function (
        this: object,
        filters,
      ) {
        nestSetFilters.call(
          this,
          filters.map(({ func }) => ({ func, exceptionMetatypes: [] })),
        );
      }),
    [/microservices: exception filters for RetryLater and Reject are not called/],
  ],
  [
    'bypasses the wrapped binder',
    () => jest.spyOn(ListenersController.prototype, 'registerPatternHandlers').mockImplementation(nestRegister),
    [/microservices: Trunkline cannot observe/],
  ],
  [
    'does not link the handlers of an event',
    () =>
      jest.spyOn(Server.prototype, 'addHandler').mockImplementation(function (this: Server, pattern, handler) {
        this.getHandlers().set(pattern, Object.assign(handler, { isEventHandler: true }));
      }),
    [/microservices: a retry may repeat the handlers/],
  ],
  [
    'gives interceptors a copy of the arguments',
    () =>
      jest.spyOn(InterceptorsConsumer.prototype, 'intercept').mockImplementation(function (
        this: object,
        all,
        args,
        ...rest
      ) {
        return nestIntercept.call(this, all, [...args], ...rest);
      }),
    [/core: a retry may overlap/, /microservices: a retry may overlap/],
  ],
  [
    "swallows the errors of the module's handlers",
    () =>
      jest.spyOn(ExternalErrorProxy.prototype, 'createProxy').mockImplementation(
        (target) =>
          (...args) =>
            target(...args).catch(() => {}),
      ),
    [/core: RetryLater and Reject may not reach/],
  ],
])('warns once, and still handles messages, if Nest %s', async (_change, changeNest, warnings) => {
  const { logged, handled, bus } = await start(changeNest);
  await Promise.all([bus.publish(Placed, 1), bus.publish(Paid, 1)]);
  await until('both events are handled', () => handled.length === 2);
  expect(logged.toSorted()).toEqual(warnings.map((text) => expect.stringMatching(text)));
});

it('does not check a server whose handlers the application has added itself', async () => {
  const server = new TrunklineServer({ service: 'billing', engine: memory() });
  const warn = jest.spyOn(server.bus.logger, 'warn');
  server.addHandler('paid', async () => {}, true);
  server.addHandler('placed', async () => {}, true, { concurrency: 2 });
  const module = await Test.createTestingModule({}).compile();
  app = module.createNestMicroservice({ strategy: server });
  await app.listen();
  await setImmediate();
  expect(warn).not.toHaveBeenCalled();
});
