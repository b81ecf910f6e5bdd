import 'reflect-metadata';
import { type ArgumentMetadata, Injectable, type PipeTransform, type Type, ValidationPipe } from '@nestjs/common';
import { APP_PIPE } from '@nestjs/core';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Transform } from 'class-transformer';
import { IsString } from 'class-validator';
import { Bus, type Codec, Respond, Subscribe, TrunklineModule, Work } from '../index.js';
import { call, dto, json, queue, topic } from '../index.js';
import { createTestBus } from '../testing/index.js';

const SENT = { id: 'a7', address: { city: 'Oslo' } };
const whitelist = true;

class Plain {
  id?: string;
}
class Validated {
  @IsString({ groups: ['create'] }) id!: string;
}

let app: TestingModule;
let warnings: string[];
afterEach(() => app.close());

/** Returns what a subscriber, a worker and a responder receive, if their parameter has that type. */
async function received(type: Type, pipes: PipeTransform[], codec: Codec<object> = json()): Promise<object[]> {
  const [Events, Jobs] = [topic('events', codec), queue('jobs', codec)];
  const Ask = call('ask', { request: codec, reply: json<void>() });
  const payloads: object[] = [];

  @Injectable()
  class Handlers {
    @Subscribe(Events)
    @Work(Jobs)
    @Respond(Ask)
    run(payload: object): void {
      payloads.push(payload);
    }
  }
  Reflect.defineMetadata('design:paramtypes', [type], Handlers.prototype, 'run');
  warnings = [];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
  const providers = [Handlers, ...pipes.map((useValue) => ({ provide: APP_PIPE, useValue }))];
  const test = await createTestBus();
  app = await test.override(Test.createTestingModule({ imports, providers }).setLogger(logger)).compile();
  const bus = (await app.init()).get(Bus);
  await Promise.all([bus.publish(Events, SENT), bus.enqueue(Jobs, SENT), bus.request(Ask, SENT)]);
  await test.idle();
  return payloads;
}

const thrice = (payload: unknown): unknown[] => [payload, payload, payload];

it.each([{}, { forbidNonWhitelisted: true }, { forbidUnknownValues: true }])(
  'keeps the fields of a plain class under a whitelist with %j',
  async (options) => {
    expect(await received(Plain, [new ValidationPipe({ whitelist, ...options })])).toEqual(thrice(SENT));
    expect(warnings).toEqual([]);
  },
);

it('still transforms it, and shows its class to other pipes', async () => {
  class Transformed {
    @Transform(({ value }) => `${value}!`) id!: string;
  }
  const types: unknown[] = [];
  const other: PipeTransform = {
    transform: (value, { type, metatype }) => (type === 'body' && types.push(metatype), value),
  };
  const payloads = await received(Transformed, [new ValidationPipe({ whitelist, transform: true }), other]);
  expect({ payloads, types }).toEqual({ payloads: thrice({ ...SENT, id: 'a7!' }), types: thrice(Transformed) });
  expect(payloads[0]).toBeInstanceOf(Transformed);
});

it('works with a subclass that has private fields, which still strips the body of an HTTP request', async () => {
  class Tagging extends ValidationPipe {
    readonly #tag = 'seen';
    override async transform(value: unknown, metadata: ArgumentMetadata): Promise<unknown> {
      return { ...(await super.transform(value, metadata)), tag: this.#tag };
    }
  }
  const pipe = new Tagging({ whitelist });
  expect(await received(Plain, [pipe])).toEqual(thrice({ ...SENT, tag: 'seen' }));
  expect(await pipe.transform(SENT, { type: 'body', metatype: Plain })).toEqual({ tag: 'seen' });
});

it.each([
  ['inherits a decorator', class extends Validated {}, {}],
  ['is replaced by expectedType', Plain, { expectedType: Validated }],
])('still strips a class that %s', async (_, type, options) => {
  expect(await received(type, [new ValidationPipe({ whitelist, ...options })])).toEqual(thrice({ id: 'a7' }));
});

it('keeps the fields in dto(), which warns once that it validates nothing', async () => {
  expect(await received(Plain, [new ValidationPipe({ whitelist })], dto(Plain))).toEqual(thrice(SENT));
  expect(await dto(Plain).decode(json().encode(SENT))).toBeInstanceOf(Plain);
  expect(warnings).toEqual([expect.stringContaining('dto(Plain) validates nothing')]);
});
