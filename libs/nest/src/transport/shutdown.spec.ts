import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Ctx, MessagePattern, Payload } from '@nestjs/microservices';
import { MemoryEngine } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { BusWorld, RecordingLogger, until } from '@trunkline/testing';
import { NEVER, concat, lastValueFrom, of } from 'rxjs';
import { TrunklineClient, type TrunklineContext, TrunklineServer, TrunklineTransportModule } from './index.js';

it('lets requests run through a shutdown, names those that outlast it, and ends an open stream', async () => {
  const world = new BusWorld();
  const { clock } = world;
  const logger = new RecordingLogger();
  const events: string[] = [];
  @Controller()
  class Reports {
    @MessagePattern('careful')
    async careful(@Payload() ms: string, @Ctx() { message }: TrunklineContext) {
      await sleep(clock, Number(ms), message.signal);
      events.push('careful');
      return message.signal.aborted ? 'half' : 'done';
    }
    @MessagePattern('careless')
    async careless(ms: string) {
      await sleep(clock, Number(ms));
      events.push('careless');
      return 'done';
    }
    @MessagePattern('feed')
    feed() {
      return concat(of('first'), NEVER);
    }
    async onModuleDestroy() {
      events.push('hook');
      await sleep(clock, 3_000);
    }
  }
  @Module({ imports: [TrunklineTransportModule], controllers: [Reports] })
  class App {}
  const engine = new MemoryEngine({ clock });
  const strategy = new TrunklineServer({ service: 'reports', engine, clock, logger });
  const client = new TrunklineClient({ service: 'shop', engine });
  const app = await NestFactory.create(App, { logger: false });
  app.connectMicroservice({ strategy });
  await app.init();
  await app.startAllMicroservices();
  const send = (pattern: string, ms: number) => lastValueFrom(client.send(pattern, ms));
  const responses = Promise.allSettled([send('careful', 18_000), send('careless', 27_000), send('feed', 0)]);
  await until('all are running', () => strategy.health().lanes.every(({ inFlight }) => inFlight === 1));
  await Promise.all([app.close(), world.pass(60_000)]);
  await client.close();
  expect(await responses).toMatchObject([{ value: 'done' }, { value: 'done' }, { reason: { retriable: true } }]);
  expect(events.slice(0, 3)).toEqual(['careful', 'hook', 'careless']);
  expect(logger.lines.map(({ message }) => message)).toContainEqual(expect.stringMatching(/careless: still.*drainMs/));
});
