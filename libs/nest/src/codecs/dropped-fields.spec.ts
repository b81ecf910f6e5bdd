import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import { cloudEvent, json, schema } from '@trunkline/bus';
import { Exclude, Expose, Transform, type TransformFnParams, Type, instanceToPlain } from 'class-transformer';
import { Allow, IsOptional, IsString, ValidateIf, ValidateNested } from 'class-validator';
import { z } from 'zod';
import { dto } from './dto.js';

const SECRET = 'not-for-clients';

class Account {
  @IsString() id = '7';
  @Exclude() token = SECRET;
  @Exclude({ toPlainOnly: true }) passwordHash = SECRET;
}

/** Returns the stored JSON, and checks that the receiver gets what it would get from the whole payload. */
async function stored(type: new () => object, payload: object = new type()): Promise<unknown> {
  const codec = dto(type);
  const whole = JSON.stringify(payload);
  const bytes = codec.encode(payload);
  expect(await codec.decode(bytes)).toEqual(await codec.decode(Buffer.from(whole)));
  expect(JSON.stringify(payload)).toBe(whole);
  return JSON.parse(Buffer.from(bytes).toString());
}

it('omits the excluded fields of an instance, a plain object and a subclass', async () => {
  class Admin extends Account {}
  expect(await stored(Account)).toEqual({ id: '7' });
  expect(await stored(Account, Object.assign({ other: 1 }, new Account()))).toEqual({ id: '7' });
  expect(await stored(Admin)).toEqual({ id: '7' });
});

it("omits the excluded fields of an entity that is sent for another class's contract", async () => {
  class Summary {
    @IsString() id!: string;
  }
  class WithJson extends Account {
    toJSON = () => ({ id: this.id, token: this.token });
  }
  expect(await stored(Summary, new Account())).toEqual({ id: '7' });
  expect(await stored(Summary, new WithJson())).toEqual({ id: '7' });
  expect(await stored(Summary, { id: '1', owners: [new Account()] })).toEqual({ id: '1' });
});

it('omits what a class with @Exclude() does not expose', async () => {
  @Exclude()
  class Profile {
    @Expose({ name: 'user_id' }) @IsString() id = '7';
    @Allow() token = SECRET;
  }
  expect(await stored(Profile)).toEqual({ user_id: '7' });
  expect(await stored(Profile, { user_id: '7', token: SECRET })).toEqual({ user_id: '7' });
});

it('omits from a nested object only what is dropped there', async () => {
  class Team {
    @Type(() => Account) @ValidateNested({ each: true }) members = [new Account()];
    @Type(() => Account) @IsOptional() @ValidateNested() lead = new Account();
    @Type(() => Account) @Allow() unvalidated = new Account();
    @Type(() => Account) @ValidateIf(() => false) @ValidateNested() skipped = new Account();
  }
  const withHash = { id: '7', passwordHash: SECRET };
  expect(await stored(Team)).toEqual({
    members: [{ id: '7' }],
    lead: { id: '7' },
    unvalidated: withHash,
    skipped: withHash,
  });
});

it('sends an excluded field that is delivered', async () => {
  class SignUp {
    @Exclude({ toPlainOnly: true }) @IsString() password = 'a';
    @Exclude() @Expose({ name: 'the_pin' }) @IsString() pin = 'b';
    @Exclude() token = SECRET;
    @Allow() codeLength?: number;
    @Exclude({ toPlainOnly: true })
    set code(code: string) {
      this.codeLength = code.length;
    }
  }
  const payload = Object.assign({ code: 'd' }, new SignUp());
  expect(await stored(SignUp, payload)).toEqual({ password: 'a', the_pin: 'b', code: 'd' });
});

const hasPhone = (user: { phone?: string }) => user.phone !== undefined;
const fromParams = (params: TransformFnParams) => hasPhone(params.obj);

it.each<[string, (params: TransformFnParams) => unknown]>([
  ['by name', ({ obj }) => obj.phone !== undefined],
  ['in a helper', ({ obj }) => hasPhone(obj)],
  ['through its parameter', (params) => fromParams(params)],
  ['through a rest element', ({ value, ...rest }) => fromParams({ value, ...rest })],
  ['in a bound function', fromParams.bind(undefined)],
])('sends an excluded field that a @Transform reads %s, if it has a validator', async (_, transform) => {
  class User {
    @Exclude() @Allow() phone = 'c';
    @Expose() @Transform(transform) @Allow() hasPhone?: boolean;
  }
  class WithHash extends User {
    @Exclude() hash = SECRET;
  }
  expect(await stored(User)).toEqual({ phone: 'c' });
  expect(() => dto(WithHash).encode(new WithHash())).toThrow('hash has @Exclude() in WithHash');
});

it("rejects an entity's excluded field that is sent only because another class's @Transform may read it", async () => {
  class Summary {
    @Transform(({ obj }) => String(obj.id)) @IsString() id!: string;
  }
  expect(() => dto(Summary).encode(new Account())).toThrow('token has @Exclude() in Account');
  expect(await stored(Summary, instanceToPlain(new Account()))).toEqual({ id: '7' });
});

it('sends an excluded field from which a @Type function chooses the class', async () => {
  class Cat {}
  const classOf = (owner?: Record<string, unknown>) => (owner?.['kind'] === 'cat' ? Cat : Object);
  class Owner {
    @Exclude() @Allow() kind = 'cat';
    @Type((help) => classOf(help?.object)) @Allow() pet = {};
  }
  expect(await stored(Owner)).toEqual({ kind: 'cat', pet: {} });
});

it('omits an excluded field beside a @Transform that takes only its value', async () => {
  function trim({ value: text }: TransformFnParams) {
    return text.trim();
  }
  class User extends Account {
    @Transform(({ value }) => value.toLowerCase()) @Transform(trim) @IsString() email = 'A';
    @Type(() => Date) @Allow() since?: Date;
  }
  expect(await stored(User)).toEqual({ id: '7', email: 'A' });
});

it('sends a field that a class without validation keeps', async () => {
  class Plain {
    @Exclude({ toPlainOnly: true }) kept = 'a';
    @Exclude() token = SECRET;
  }
  expect(await stored(Plain)).toEqual({ kept: 'a' });
});

it('rejects a circular payload, unless the cycle is excluded', () => {
  const nodes = Array.from({ length: 50 }, () => ({ id: '7', peers: [] as object[] }));
  for (const node of nodes) node.peers = [...nodes];
  class Peer {
    @Type(() => Peer) @ValidateNested() peers!: object[];
  }
  expect(() => dto(Peer).encode(nodes[0]!)).toThrow('circular');
  expect(Buffer.from(dto(Account).encode({ id: '7', token: nodes } as never)).toString()).toBe('{"id":"7"}');
});

describe('an instance that nothing strips', () => {
  class Change {
    @Allow() users?: unknown;
  }
  class Typed {
    @Allow() @Type(() => Object) users?: unknown;
  }
  const event = { id: '1', source: '/a', type: 'a' };
  const ENCODERS: Record<string, (users: unknown) => Uint8Array> = {
    'json()': (users) => json().encode({ users }),
    'schema()': (users) => schema(z.object({ users: z.unknown() })).encode({ users }),
    'cloudEvent()': (users) => cloudEvent(json()).encode({ ...event, data: { users } }),
    'dto() without @Type': (users) => dto(Change).encode({ users }),
    'dto() with toJSON()': (users) => dto(Change).encode({ toJSON: () => ({ users }) } as never),
    'dto() with the type Object': (users) => dto(Typed).encode({ users }),
    'dto() without decorators': (users) => dto(class {}).encode({ users }),
  };

  describe.each(Object.entries(ENCODERS))('in %s', (_, encode) => {
    it('is rejected if it has a value in an excluded field', () => {
      @Exclude()
      class Profile {
        @Expose() id = '7';
        token = SECRET;
      }
      class Admin extends Account {}
      class Entity extends Account {
        toJSON = () => Object.assign({}, this);
      }
      for (const type of [Account, Profile, Admin, Entity])
        expect(() => encode([new type()])).toThrow(`token has @Exclude() in ${type.name}, but would be sent`);
      expect(() => encode(Object.assign(new Account(), { token: undefined }))).toThrow('passwordHash has @Exclude()');
    });

    it('is sent once those fields are omitted, cleared or masked', () => {
      class Masked extends Account {
        toJSON = () => ({ id: this.id, token: '***' });
      }
      class Stamped {
        @Exclude({ toClassOnly: true }) createdAt = 1;
      }
      const cleared = Object.assign(new Account(), { token: null, passwordHash: '' });
      const text = Buffer.from(
        encode([instanceToPlain(new Account()), cleared, new Masked(), new Stamped()]),
      ).toString();
      expect(text).toContain('"createdAt":1');
      expect(text).not.toContain(SECRET);
    });

    it('is sent whole as a plain copy', () => {
      expect(Buffer.from(encode(Object.assign({}, new Account()))).toString()).toContain(SECRET);
    });
  });

  it('is rejected as the payload of a class without decorators', () => {
    class Summary {
      id?: string;
    }
    expect(() => dto(Summary).encode(new Account())).toThrow('token has @Exclude() in Account');
  });
});

describe('an object of nested classes by their keys', () => {
  class Price {
    @IsOptional() @IsString() amount?: string;
  }
  class List {
    @IsOptional() @ValidateNested({ each: true }) @Type(() => Price) each?: Record<string, object>;
    @IsOptional() @ValidateNested() @Type(() => Price) single?: Record<string, object>;
    @IsOptional() @ValidateNested({ each: true }) @Type(() => Price) map?: Map<string, Price>;
  }
  const prices = { eur: { amount: '9.90' }, usd: { amount: '10.90' } };

  it.each([
    ['each', prices],
    ['each', { eur: {}, usd: null }],
    ['each', { eur: [prices.eur] }],
    ['single', prices],
  ])('fails the send, and advises a Map: %s, %j', (property, record) => {
    expect(() => dto(List).encode({ [property]: record })).toThrow(
      new RegExp(`List\\.${property}.*Map<string, Price>`),
    );
  });

  it('is told from a Map, an empty object, and one object with undeclared fields', async () => {
    expect(await stored(List, { map: prices, each: {} })).toEqual({ map: prices, each: {} });
    expect(await stored(List, { each: { amount: '1', former: prices.eur } })).toEqual({ each: { amount: '1' } });
    expect(await stored(List, { single: { shop: { name: 'a' } } })).toEqual({ single: {} });
  });
});
