import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, Respond, Schedule, Subscribe, TrunklineModule, Work, busToken } from '../index.js';
import { call, every, json, queue, topic } from '../index.js';

const Jobs = queue('jobs', json<string>());
const Ask = call('ask', { request: json<string>(), reply: json<string>() });
const root = (options = {}) => TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...options });

it.each<[string, unknown]>([
  ['worker', Work(Jobs)],
  ['subscriber', Subscribe(topic('events', json()))],
  ['responder', Respond(Ask)],
  ['schedule', Schedule('report', every(60_000))],
])('names both modules that list the provider of a %s', async (_, decorator) => {
  const Handle = decorator as MethodDecorator;
  @Injectable()
  class Mailer {
    @Handle
    run(): void {}
  }
  @Module({ providers: [Mailer] })
  class OrdersModule {}
  @Module({ providers: [Mailer] })
  class UsersModule {}
  const app = await Test.createTestingModule({ imports: [root(), OrdersModule, UsersModule] }).compile();
  await expect(app.init()).rejects.toThrow(
    /Mailer\.run: registered twice, because both OrdersModule and UsersModule list Mailer/,
  );
});

it('tells a sender to wait for app.init()', async () => {
  const app = await Test.createTestingModule({ imports: [root()] }).compile();
  await expect(app.get(Bus).enqueue(Jobs, 'a')).rejects.toThrow('has not started; await app.init() first');
  await app.close();
});

it('starts and closes with a stub for one bus, and runs the handlers of another', async () => {
  @Injectable()
  class Handlers {
    @Work(Jobs)
    work(): void {}

    @Respond(Ask, { bus: 'real' })
    echo(text: string): string {
      return text;
    }
  }
  const lines: string[] = [];
  const imports = [root(), root({ name: 'real' }), TrunklineModule.forFeature([Jobs])];
  const app = await Test.createTestingModule({ imports, providers: [Handlers] })
    .setLogger({ log: (line: string) => lines.push(line), warn() {}, error() {} })
    .overrideProvider(Bus)
    .useValue({ enqueue: async () => {} })
    .compile();
  await app.init();
  expect(await app.get<Bus>(busToken('real')).request(Ask, 'a')).toBe('a');
  await app.close();
  expect(lines.filter((line) => line.includes('createTestBus'))).toHaveLength(1);
});
