import 'reflect-metadata';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, TrunklineModule } from '@trunkline/nest';
import { TrunklineConsoleModule } from './console.module.js';

it.each([
  ['a stub', {}],
  ['a deep mock', { [Symbol.for('trunkline.bus.internals')]: { connection: { engine() {}, sharedTopicPrefix() {} } } }],
])('lets an application start whose bus is %s, and responds with 503', async (_, stub) => {
  const imports = [
    TrunklineModule.forRoot({ service: 'shop', engine: memory() }),
    TrunklineConsoleModule.forRoot({ token: true }),
  ];
  const module = await Test.createTestingModule({ imports }).overrideProvider(Bus).useValue(stub).compile();
  const app = await module.createNestApplication<NestFastifyApplication>(new FastifyAdapter()).init();
  expect((await app.inject({ url: '/trunkline/' })).statusCode).toBe(503);
  await app.close();
});
