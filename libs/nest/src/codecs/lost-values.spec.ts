import 'reflect-metadata';
import { Logger, ValidationPipe } from '@nestjs/common';
import { APP_PIPE } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Exclude, Expose, Transform, Type, plainToInstance } from 'class-transformer';
import { Allow, IsDate, IsOptional, IsString, ValidateIf, ValidateNested } from 'class-validator';
import * as fc from 'fast-check';
import { Bus, Respond, Subscribe, TrunklineModule, Work, call, dto, json, queue, topic } from '../index.js';
import { createTestBus } from '../testing/index.js';

type Class = new () => object;

let warnings: string[];
beforeEach(() => {
  warnings = [];
  jest.spyOn(Logger.prototype, 'warn').mockImplementation((text) => void warnings.push(String(text)));
});
afterEach(() => void jest.restoreAllMocks());

const sent = async (type: Class, payload: object = new type()) => dto(type).decode(dto(type).encode(payload));

class Payment {
  @Allow() amount = 5;
}
class Card extends Payment {
  @IsString() last4 = '4242';
}
const oneOf = (value: Class) =>
  Type(() => Payment, { discriminator: { property: 'type', subTypes: [{ name: 'card', value }] } });

describe('generated classes', () => {
  const LEAVES = ['text', 'renamed', 'date', 'free-form', 'undecorated', 'untyped'] as const;
  const NESTED = ['object', 'array', 'set', 'map', 'subtype', 'subtypes', 'kept subtype'] as const;
  interface Shape {
    kind: (typeof LEAVES)[number] | (typeof NESTED)[number];
    fields?: Shape[];
  }
  const { shapes } = fc.letrec<{ shapes: Shape[] }>((tie) => ({
    shapes: fc.array(
      fc.oneof(
        { maxDepth: 3 },
        fc.record({ kind: fc.constantFrom(...LEAVES, ...LEAVES.slice(0, 4), ...LEAVES.slice(0, 4)) }),
        fc.record({ kind: fc.constantFrom(...NESTED), fields: tie('shapes') }),
      ),
      { minLength: 1, maxLength: 3 },
    ),
  }));

  /** `body` is the JSON of a request, and `expected` what a handler must get. `lost` names the rest. */
  interface Field {
    decorators: PropertyDecorator[];
    reflected?: Function;
    body: unknown;
    expected?: unknown;
    lost?: string[];
  }
  let count = 0;

  function classOf(fields: Shape[], base: Class = class {}) {
    const entries = [{ kind: 'text' } as Shape, ...fields].map((shape) => [`p${count++}`, shape] as const);
    class Generated extends base {
      constructor() {
        super();
        for (const [name] of entries) Reflect.set(this, name, undefined);
      }
    }
    const result = { type: Generated, body: {}, expected: Object.create(Generated.prototype), lost: [] as string[] };
    for (const [name, shape] of entries) {
      const { decorators, reflected = Object, body, expected, lost = [] } = fieldOf(name, shape);
      Reflect.defineMetadata('design:type', reflected, Generated.prototype, name);
      for (const decorate of decorators) decorate(Generated.prototype, name);
      Reflect.set(result.body, shape.kind === 'renamed' ? `${name}_` : name, body);
      if (expected !== undefined) result.expected[name] = expected;
      result.lost.push(...lost);
    }
    return result;
  }

  function fieldOf(name: string, { kind, fields }: Shape): Field {
    if (kind === 'text') return { decorators: [IsString()], body: name, expected: name };
    if (kind === 'renamed') return { decorators: [Allow(), Expose({ name: `${name}_` })], body: name, expected: name };
    if (kind === 'date') return { decorators: [IsDate(), Type(() => Date)], body: new Date(7), expected: new Date(7) };
    if (kind === 'free-form') return { decorators: [Allow()], body: { a: [name] }, expected: { a: [name] } };
    if (kind === 'undecorated') return { decorators: [], body: name, lost: [name] };
    if (kind === 'untyped') return { decorators: [ValidateNested()], body: { a: name }, expected: {}, lost: [name] };
    class Base {}
    const { type, body: untagged, expected, lost } = classOf(fields!, Base);
    const discriminator = { property: 'tag', subTypes: [{ name, value: type }] };
    const options = { discriminator, keepDiscriminatorProperty: kind === 'kept subtype' };
    const isSubtype = kind.includes('subtype');
    const body = isSubtype ? { ...untagged, tag: name } : untagged;
    const common = { lost, decorators: [ValidateNested(), isSubtype ? Type(() => Base, options) : Type(() => type)] };
    if (kind === 'set') return { ...common, reflected: Set, body: [body], expected: new Set([expected]) };
    if (kind === 'map') return { ...common, reflected: Map, body: { a: body }, expected: new Map([['a', expected]]) };
    if (kind !== 'array' && kind !== 'subtypes') return { ...common, body, expected };
    return { ...common, reflected: Array, body: [body, body], expected: [expected, expected] };
  }

  /** Returns what a subscriber, a worker and a responder receive. */
  async function received(type: Class, payload: object, pipes: ValidationPipe[]) {
    const [Events, Jobs] = [topic('events', dto(type)), queue('jobs', dto(type))];
    const Save = call('save', { request: dto(type), reply: json<void>() });
    const payloads: object[] = [];
    class Handlers {
      @Subscribe(Events) @Work(Jobs) @Respond(Save) run(value: object): void {
        payloads.push(value);
      }
    }
    Reflect.defineMetadata('design:paramtypes', [type], Handlers.prototype, 'run');
    const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
    const providers = [Handlers, ...pipes.map((useValue) => ({ provide: APP_PIPE, useValue }))];
    const test = await createTestBus();
    const app = await test.override(Test.createTestingModule({ imports, providers })).compile();
    try {
      const bus = (await app.init()).get(Bus);
      await Promise.all([bus.publish(Events, payload), bus.enqueue(Jobs, payload), bus.request(Save, payload)]);
      await test.idle();
      return payloads;
    } finally {
      await app.close();
    }
  }

  it("keep a pipe's implicit conversion if the payload has no value that the pipe would lose", async () => {
    class Order {
      @Allow() dueAt!: Date;
      @Allow() @Type(() => String) tags?: Set<string>;
      @Allow() @Type(() => Card) saved: Map<string, Card> = new Map();
      @Allow() @oneOf(Card) payments: Payment[] = [];
    }
    const pipe = new ValidationPipe({ transform: true, transformOptions: { enableImplicitConversion: true } });
    const order = Object.assign(new Order(), { dueAt: new Date(0) });
    expect(await received(Order, order, [pipe])).toEqual([order, order, order]);
  });

  describe('with a value that a pipe would lose', () => {
    class Address {
      @Allow() since!: Date;
    }
    class Voucher {
      @Allow() code = 'SPRING';
      @Allow() endsAt!: Date;
    }
    class Order {
      @Allow() dueAt!: Date;
      @Allow() count!: number;
      @Allow() address!: Address;
      @Allow() notes!: object[];
      @Allow() labels?: Map<string, string>;
      @Allow() @Type(() => Address) stops?: Set<Address>;
      @Allow() @Type(() => Address) saved?: Map<string, Address>;
      @Allow() @oneOf(Voucher) payments?: object[];
    }
    const create = <T extends object>(type: new () => T, fields: object): T => Object.assign(new type(), fields);
    const date = new Date(7);
    const transformOptions = { enableImplicitConversion: true };
    const VALUES: Record<string, (since: unknown) => object> = {
      subtype: (endsAt) => ({ payments: [create(Voucher, { endsAt })] }),
      Set: (since) => ({ stops: new Set([create(Address, { since })]) }),
      Map: (since) => ({ saved: new Map([['home', create(Address, { since })]]) }),
    };
    const order = (kind: string, at: unknown, count: unknown, address: object = { since: at }) =>
      create(Order, { dueAt: at, count, address, notes: [{ text: 'a' }], ...VALUES[kind]!(at) });

    it.each(Object.keys(VALUES))('keep a %s, and the implicit conversion of the other values', async (kind) => {
      const expected = order(kind, date, 2, create(Address, { since: date }));
      for (const options of [
        [{ transform: true }],
        [{ whitelist: true }],
        [{ transform: true }, { transform: true }],
      ]) {
        const pipes = options.map((each) => new ValidationPipe({ ...each, transformOptions }));
        expect(await received(Order, order(kind, date, '2'), pipes)).toStrictEqual([expected, expected, expected]);
      }
      expect(warnings).toEqual([]);
    });

    it('convert an object to a Map without a @Type, with and without a subtype', async () => {
      const pipes = [new ValidationPipe({ transform: true, transformOptions })];
      for (const fields of [{}, VALUES['subtype']!(date)]) {
        const expected = create(Order, { ...fields, labels: new Map([['gift', 'yes']]) });
        const payloads = await received(Order, create(Order, { ...fields, labels: { gift: 'yes' } }), pipes);
        expect(payloads).toStrictEqual([expected, expected, expected]);
      }
    });

    it.each([{ transform: true }, { transformOptions }])('are not converted by a pipe with %j', async (options) => {
      const expected = order('subtype', date.toISOString(), '2');
      const payloads = await received(Order, order('subtype', date, '2'), [new ValidationPipe(options)]);
      expect(payloads).toStrictEqual([expected, expected, expected]);
    });
  });

  it('arrive although a getter with a @Type throws', async () => {
    const compute = jest.fn((): Card => {
      throw new Error('there is no card');
    });
    class Order {
      @Allow() @Type(() => String) tags?: Set<string>;
      @Type(() => Card) get computed(): Card {
        return compute();
      }
      @Type(() => Card) get assigned(): Card {
        throw new Error('no card has been assigned');
      }
      set assigned(_: Card) {}
    }
    expect(await received(Order, {}, [])).toHaveLength(3);
    expect(compute).not.toHaveBeenCalled();
  });

  const SENDERS: Record<string, (type: Class, body: object) => object | Promise<object>> = {
    'a plain object': (_, body) => body,
    'an instance': (type, body) => plainToInstance(type, body),
    'the result of a ValidationPipe': (metatype, body) =>
      new ValidationPipe({ transform: true }).transform(body, { type: 'body', metatype }),
  };

  it.each(Object.keys(SENDERS))('deliver each value of %s, or fail and name a property', async (sender) => {
    const property = fc.property(shapes, fc.boolean(), async (fields, hasPipe) => {
      const { type, body, expected, lost } = classOf(fields);
      const payload = await SENDERS[sender]!(type, JSON.parse(JSON.stringify(body)));
      const pipes = hasPipe ? [new ValidationPipe({ transform: true, whitelist: true })] : [];
      if (lost.length > 0) await expect(sent(type, payload)).rejects.toThrow(new RegExp(`\\.(${lost.join('|')}),`));
      else expect(await received(type, payload, pipes)).toStrictEqual([expected, expected, expected]);
    });
    await fc.assert(property, { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 25) });
  });
});

it("accepts a newer sender's field, and one that is excluded, unset or not removed", async () => {
  class Note {
    text = 'kept';
  }
  class Order {
    @oneOf(Card) @ValidateNested() payment = { type: 'card', last4: '1', extra: 1 };
    @Type(() => Note) @ValidateIf(() => false) @ValidateNested() note = new Note();
    @Exclude({ toPlainOnly: true }) hash = 'a';
    unset?: string;
  }
  const order = await sent(Order, Object.assign(new Order(), { extra: new Set([1]), ratio: NaN }));
  expect(order).toEqual({ payment: { amount: 5, last4: '1' }, note: { text: 'kept' } });
  expect(warnings).toEqual([]);
});

it('sends an entity that extends a subtype, or is in a Map, without its excluded fields', () => {
  class StoredCard extends Card {
    @Exclude() number = '4242424242424242';
  }
  class Order {
    @oneOf(Card) @ValidateNested() payment = Object.freeze(new StoredCard());
    @Type(() => Card) @ValidateNested() saved: Map<string, Card> = new Map([['a', new StoredCard()]]);
  }
  const card = { amount: 5, last4: '4242' };
  const stored = JSON.parse(Buffer.from(dto(Order).encode(new Order())).toString());
  expect(stored).toEqual({ payment: { ...card, type: 'card' }, saved: { a: card } });
});

describe('a declared value that cannot arrive', () => {
  class Tagged extends Card {
    @IsOptional() type?: string;
  }
  class Address {
    @Allow() city?: string;
    street?: string;
  }
  class Order {
    discount?: number;
    @ValidateNested() untyped?: object;
    @oneOf(Card) @ValidateNested() untagged?: object;
    @oneOf(Tagged) @ValidateNested() tagged?: object;
    @Allow() free?: unknown;
    @Allow() @Type(() => Object) extras?: object;
    @Allow() @Type(() => Date) at?: Date;
    @Allow() @Type(() => Number) sizes?: number[];
    @Allow() @Expose({ groups: ['admin'] }) grouped?: number;
    @Transform(({ value }) => plainToInstance(Address, value)) @ValidateNested() address?: object;
  }

  it.each<[string, object]>([
    ['Order.discount, because it has no class-validator decorator', { discount: 1 }],
    ['Order.untyped, because it has @ValidateNested', { untyped: { city: 'Oslo' } }],
    ['Order.untagged, because no discriminator', { untagged: { last4: '1' } }],
    ['Tagged.type, because it is a discriminator', { tagged: { type: 'card' } }],
    ['Order.grouped, because its @Expose has groups', { grouped: 1 }],
    ['Address.street, because', { address: { street: 'a' } }],
    ['Order.free, because JSON cannot hold it', { free: new Set([1]) }],
    ['Order.free, because JSON cannot hold it', { free: [new Map([['a', 1]])] }],
    ['Order.free, because JSON cannot hold it', { free: [Object.assign([], { a: 1 })] }],
    ['Order.free.sizes[0].left is of type Set', { free: { sizes: [{ left: new Set([1]) }] } }],
    ['Order.free is NaN', { free: NaN }],
    ['Order.free is NaN', { toJSON: () => ({ free: NaN }) }],
    ['Order.free is of type Buffer', { free: Buffer.from('a') }],
    ['Order.extras.prices is of type Map', { extras: { prices: new Map([['a', 1]]) } }],
    ['Order.at is an invalid Date', { at: new Date(NaN) }],
    ['Order.sizes is Infinity', { sizes: [1, Infinity] }],
  ])('fails every time with "%s"', async (text, payload) => {
    await expect(sent(Order, payload)).rejects.toThrow(text);
    await expect(sent(Order, payload)).rejects.toThrow(text);
  });

  it('makes its job a dead letter that has the data', async () => {
    const Jobs = queue('jobs', dto(Order));
    const run = jest.fn();
    class Worker {
      @Work(Jobs) run(): void {
        run();
      }
    }
    const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
    const test = await createTestBus();
    const app = await test.override(Test.createTestingModule({ imports, providers: [Worker] })).compile();
    await (await app.init()).get(Bus).enqueue(Jobs, { discount: 100 });
    await test.idle();
    const [letter] = await test.deadLetters(Jobs);
    await app.close();
    expect(run).not.toHaveBeenCalled();
    expect(Buffer.from(letter!.value!).toString()).toBe('{"discount":100}');
    expect(letter!.error).toMatchObject({ code: 'DECODE_FAILED', text: expect.stringContaining('Order.discount') });
  });
});

it('delivers a Buffer that a @Type or a @Transform restores', async () => {
  class Upload {
    @Allow() @Type(() => Buffer) typed = Buffer.from('a');
    @Allow() @Transform(({ value }) => Buffer.from(value)) transformed = Buffer.from('b');
  }
  expect(await sent(Upload)).toEqual(new Upload());
});

it('ignores a key that names an inherited getter', async () => {
  class Base extends Payment {
    get cents() {
      return this.amount * 100;
    }
  }
  expect(await sent(class extends Base {}, { amount: 2, cents: 1 })).toMatchObject({ cents: 200 });
});

it("names an entity's getters without calling them, which could load a lazy relation", async () => {
  class Order {
    @Allow() @Expose({ name: '_id' }) id?: string;
    @Allow() customer?: object;
    @Allow() hash?: string;
  }
  const load = jest.fn();
  class StoredOrder {
    _id = 'a';
    get id() {
      return this._id;
    }
    get customer() {
      return load();
    }
    set customer(_) {}
    @Exclude() get hash() {
      return 'b';
    }
  }
  await expect(sent(Order, new StoredOrder())).rejects.toThrow('Order.customer, because JSON leaves out');
  expect(load).not.toHaveBeenCalled();
  Reflect.deleteProperty(StoredOrder.prototype, 'customer');
  expect(await sent(Order, new StoredOrder())).toEqual({ id: 'a' });
});

it('rejects a value that a frozen instance cannot take, instead of delivering the default', async () => {
  class Frozen extends Payment {
    constructor() {
      super();
      Object.freeze(this);
    }
  }
  await expect(sent(Frozen, { amount: 2 })).rejects.toThrow('amount');
});

it('names a getter of an entity that also has an excluded field', async () => {
  class Order {
    @Allow() total?: number;
  }
  class StoredOrder {
    @Exclude() hash = 'a';
    get total() {
      return 5;
    }
  }
  await expect(sent(Order, new StoredOrder())).rejects.toThrow('Order.total, because');
});

it('rejects a free-form object with many cycles, without a warning', () => {
  const nodes = Array.from({ length: 50 }, () => ({}));
  for (const node of nodes) Object.assign(node, { nodes });
  expect(() => dto(Payment).encode({ amount: nodes as never })).toThrow(/circular/);
  expect(warnings).toEqual([]);
});

it('names an accessor that keeps its value in an excluded field', async () => {
  class Order {
    @Exclude() stored = 0;
    @Allow() get total() {
      return this.stored;
    }
    set total(value: number) {
      this.stored = value;
    }
  }
  await expect(sent(Order, Object.assign(new Order(), { total: 5 }))).rejects.toThrow('Order.total, because');
});

it('does not search a proxy that supplies toJSON()', async () => {
  class Order {
    @Allow() details: unknown;
  }
  const entity = new Proxy(
    { cache: new Set([1]) },
    { get: (target, key) => (key === 'toJSON' ? () => ({}) : Reflect.get(target, key)) },
  );
  expect(await sent(Order, { details: { entity } })).toEqual({ details: { entity: {} } });
});

it('sends a free-form object whose getter can be read only once', async () => {
  class Order {
    @Allow() details: unknown;
  }
  const unread = [{ body: {} }];
  const details = {
    get body() {
      return unread.pop()!.body;
    },
  };
  expect(await sent(Order, { details })).toEqual({ details: { body: {} } });
});
