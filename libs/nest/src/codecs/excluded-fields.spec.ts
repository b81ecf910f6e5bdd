import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Exclude, Expose, Transform, Type } from 'class-transformer';
import { Allow, IsOptional, IsString, ValidateIf, ValidateNested } from 'class-validator';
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
  expect(await stored(Account, Object.assign({ other: 1 }, new Account()))).toEqual({ id: '7', other: 1 });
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
  expect(await stored(Summary, { id: '1', owners: [new Account()] })).toEqual({ id: '1', owners: [{ id: '7' }] });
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
    @Allow() untyped = new Account();
  }
  const withHash = { id: '7', passwordHash: SECRET };
  expect(await stored(Team)).toEqual({
    members: [{ id: '7' }],
    lead: { id: '7' },
    unvalidated: withHash,
    skipped: withHash,
    untyped: { ...withHash, token: SECRET },
  });
});

it('sends an excluded field that is delivered, or that another field is derived from', async () => {
  class SignUp {
    @Exclude({ toPlainOnly: true }) @IsString() password = 'a';
    @Exclude() @Expose({ name: 'the_pin' }) @IsString() pin = 'b';
    @Exclude() phone = 'c';
    @Expose() @Transform(({ obj }) => obj.phone !== undefined) @Allow() hasPhone?: boolean;
    @Exclude() token = SECRET;
    @Allow() codeLength?: number;
    @Exclude({ toPlainOnly: true })
    set code(code: string) {
      this.codeLength = code.length;
    }
  }
  const payload = Object.assign({ code: 'd' }, new SignUp());
  expect(await stored(SignUp, payload)).toEqual({ password: 'a', the_pin: 'b', phone: 'c', code: 'd' });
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
  expect(() => dto(Account).encode(nodes[0] as never)).toThrow('circular');
  expect(Buffer.from(dto(Account).encode({ id: '7', token: nodes } as never)).toString()).toBe('{"id":"7"}');
});
