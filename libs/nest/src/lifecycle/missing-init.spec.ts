import 'reflect-metadata';
import { type INestApplication, Module, type ModuleMetadata } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { TrunklineModule } from '../index.js';
import { TrunklineServer, TrunklineTransportModule } from '../transport/index.js';

let app: INestApplication;
let warnings: string[];

beforeEach(() => {
  warnings = [];
  jest.useFakeTimers({ advanceTimers: true, doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask'] });
});
afterEach(async () => {
  await app.close();
  jest.useRealTimers();
});

const root = () => TrunklineModule.forRoot({ service: 'users', engine: memory() });

async function connectTwoServers(metadata: ModuleMetadata): Promise<void> {
  @Module(metadata)
  class AppModule {}
  const logger = { log: () => {}, error: () => {}, warn: (text: string) => void warnings.push(text) };
  app = await NestFactory.create(AppModule, new FastifyAdapter(), { logger, abortOnError: false });
  for (const service of ['users', 'accounts']) {
    app.connectMicroservice({ strategy: new TrunklineServer({ service, engine: memory() }) });
  }
}

it('warns once, 3 s after the servers began to listen, if the application is not initialized', async () => {
  await connectTwoServers({ imports: [root()] });
  await jest.advanceTimersByTimeAsync(10_000);
  await app.startAllMicroservices();
  await jest.advanceTimersByTimeAsync(2_000);
  expect(warnings).toEqual([]);
  await jest.advanceTimersByTimeAsync(1_000);
  expect(warnings).toEqual([expect.stringMatching(/^TrunklineModule has not started yet.*app\.init\(\)/)]);
  await jest.advanceTimersByTimeAsync(10_000);
  expect(warnings).toHaveLength(1);
});

it('does not warn while a start-up hook is slow', async () => {
  const hook = { onModuleInit: () => jest.advanceTimersByTimeAsync(10_000) };
  await connectTwoServers({ imports: [root()], providers: [{ provide: 'HOOK', useValue: hook }] });
  await app.startAllMicroservices();
  await app.init();
  expect(warnings).toEqual([]);
});

it('does not warn after the application has closed', async () => {
  await connectTwoServers({ imports: [root()] });
  await app.startAllMicroservices();
  await app.close();
  await jest.advanceTimersByTimeAsync(10_000);
  expect(warnings).toEqual([]);
});

it('does not warn without a bus, because the servers start by themselves', async () => {
  await connectTwoServers({ imports: [TrunklineTransportModule] });
  await app.startAllMicroservices();
  await jest.advanceTimersByTimeAsync(10_000);
  expect(warnings).toEqual([]);
});
