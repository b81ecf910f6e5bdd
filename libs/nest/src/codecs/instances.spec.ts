import 'reflect-metadata';
import { inspect } from 'node:util';
import { describe, expect, it, jest } from '@jest/globals';
import { Exclude, Expose, Transform, Type, plainToInstance } from 'class-transformer';
import { IsObject, IsString, ValidateNested } from 'class-validator';
import * as fc from 'fast-check';
import { dto } from './dto.js';
import { toInstance } from './instances.js';

describe('a free-form object', () => {
  class Event {
    @IsString() id!: string;
    @IsObject() data!: object;
    @IsObject() @Type(() => Object) typed!: object;
    @IsObject() @Transform(({ obj, key }) => obj[key]) raw!: object;
  }
  const decode = (data: string, rest = '') =>
    dto(Event).decode(Buffer.from(`{"id":"1","data":${data},"typed":${data},"raw":${data}${rest}}`));

  it.each([
    '{"constructor":"Ferrari","toString":1,"valueOf":2,"hasOwnProperty":3,"toJSON":4,"then":5}',
    '{"list":[{"constructor":{"name":"x"}},{"constructor":null}]}',
    '{"constructor":{"prototype":{"isAdmin":true}}}',
  ])('arrives unchanged: %s', async (json) => {
    const event = await decode(json);
    for (const data of [event.data, event.typed, event.raw]) {
      expect(JSON.stringify(data)).toBe(json);
      expect('isAdmin' in data).toBe(false);
    }
    expect(JSON.parse(Buffer.from(dto(Event).encode(event)).toString())).toEqual(JSON.parse(JSON.stringify(event)));
  });

  it.each(['__proto__', '__pr\\u006fto__', '\\u005F_proto__', '__\\u0070roto__'])(
    'loses the key %s at any depth',
    async (key) => {
      const { data, typed, raw } = await decode(`{"${key}":{"a":1},"list":[{"${key}":{"a":1},"b":2}]}`);
      for (const each of [data, typed, raw]) expect(JSON.stringify(each)).toBe('{"list":[{"b":2}]}');
    },
  );

  it("cannot replace an instance's prototype or constructor, which would skip its validation", async () => {
    const keys = ',"__proto__":{"isAdmin":true},"constructor":{}';
    const event = await decode('{}', keys);
    expect(Object.getPrototypeOf(event)).toBe(Event.prototype);
    expect(event.constructor).toBe(Event);
    await expect(decode('1', keys)).rejects.toThrow('data must be an object');
  });

  // class-transformer searches the list of keys once for each key.
  it('is not searched once for each key, and neither is an instance', async () => {
    const fields = Array.from({ length: 2_000 }, (_, index) => `"key${index}":${index}`).join();
    const indexOf = jest.spyOn(Array.prototype, 'indexOf');
    const event = await decode(`{${fields}}`, `,${fields}`);
    const searches = indexOf.mock.calls.length;
    indexOf.mockRestore();
    expect(Object.keys(event.data)).toHaveLength(2_000);
    expect(searches).toBeLessThan(100);
  });
});

describe('a @Transform', () => {
  class Address {
    @IsString() city!: string;
  }
  const assigned = Transform(({ value }) => Object.assign(new Address(), value));
  class Order {
    @assigned @ValidateNested() address?: Address;
    @assigned @IsObject() data?: object;
  }
  const decode = (address: string, data = '{}') =>
    dto(Order).decode(Buffer.from(`{"address":${address},"data":${data}}`));

  it.each(['{"__proto__":{"city":1}}', '{"constructor":{}}', '{"constructor":null}'])(
    'that builds an instance cannot be made to skip its validation by %s',
    (address) => expect(decode(address)).rejects.toThrow('city must be a string'),
  );

  it('receives every key of a free-form object but __proto__', async () => {
    const { data } = await decode('{"city":"Oslo"}', '{"__proto__":{"isAdmin":true},"constructor":"Ferrari"}');
    expect(Object.getPrototypeOf(data)).toBe(Address.prototype);
    expect(JSON.stringify(data)).toBe('{"constructor":"Ferrari"}');
  });

  it('can modify its value without affecting another one, and gets the options of plainToInstance', () => {
    class Race {
      @Transform(({ value }) => value.times.sort()) laps?: number[];
      @Expose() @Transform(({ obj }) => obj.laps.times[0]) first?: number;
      @Expose() @Transform(({ options }) => options) options?: object;
    }
    const json = () => ({ laps: { times: [3, 1] } });
    expect(toInstance(Race, json())).toEqual(plainToInstance(Race, json()));
  });
});

it('creates the same instances as plainToInstance', async () => {
  const logged = (label: string, options = {}) =>
    Transform(({ value, key, obj, type }) => [label, value, key, obj.a, type], options);
  class Cat {
    @Type(() => Number) a = 1;
  }
  @Exclude()
  class Dog {
    @Expose() a = 2;
    @Expose({ name: 'c' }) b?: unknown;
  }
  const subTypes = [
    { name: 'cat', value: Cat },
    { name: 'dog', value: Dog },
  ];
  class List extends Array {}
  class Base {
    @logged('base 1') @logged('base 2') transformed?: unknown;
    @Expose({ name: 'old' }) renamed?: unknown;
    @Exclude() hidden = 'default';
  }
  class Root extends Base {
    @logged('own') @logged('out', { toPlainOnly: true }) @logged('group', { groups: ['g'] }) override transformed = 0;
    @Expose() absent = 'default';
    @Exclude({ toPlainOnly: true }) incoming?: unknown;
    @Type(() => String) text?: string;
    @Type(() => Boolean) flag?: boolean;
    @Type() date?: Date;
    @Type(() => Cat) unique?: Set<Cat>;
    @Type(() => Dog) list?: List;
    @Type(() => Number) numbers?: Map<string, number>;
    @Type(() => Cat) cats?: Map<string, Cat>;
    @Type((help) => (help!.object['a'] ? Cat : Dog)) chosen?: object;
    @Type(() => Object, { discriminator: { property: 'kind', subTypes } }) pet?: object;
    @Type(() => Cat, { discriminator: { property: 'kind', subTypes }, keepDiscriminatorProperty: true }) kept?: object;
    @Type(() => Root) child?: Root;
    get computed() {
      return 1;
    }
    set setter(value: unknown) {
      this.incoming = [value];
    }
    method() {}
  }
  // These two are not declared fields, whose loss would be an error.
  Expose({ name: 'out', toPlainOnly: true })(Root.prototype, 'outgoing');
  Expose({ groups: ['g'] })(Root.prototype, 'grouped');
  const names = [...Object.keys(new Root()), 'a', 'old', 'out', 'outgoing', 'grouped', 'computed', 'setter', 'method'];
  const scalar = fc.constantFrom(0, 5, '7', '', '2027-01-01', true, 'cat', 'dog');
  const small = fc.dictionary(fc.constantFrom('a', 'b', 'c', 'kind'), fc.oneof(scalar, fc.constant(null)));
  const { root } = fc.letrec((tie) => ({
    root: fc.dictionary(fc.constantFrom(...names), tie('value'), { maxKeys: 8 }),
    value: fc.oneof(
      { maxDepth: 2 },
      scalar,
      fc.constant(null),
      small,
      fc.array(fc.oneof(scalar, small, fc.array(small, { maxLength: 2 })), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('x', 'y'), small),
      tie('root'),
    ),
  }));
  const describeValue = (value: unknown) => inspect(value, { depth: null, sorted: true });
  await fc.assert(
    fc.property(root, (json) => {
      const parse = () => JSON.parse(JSON.stringify(json));
      expect(describeValue(toInstance(Root, parse()))).toBe(describeValue(plainToInstance(Root, parse())));
    }),
    { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 300) },
  );
});
