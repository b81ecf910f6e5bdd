// A GraphQL gateway that maps the bus's errors, and a responder in another application on the same broker.
import 'reflect-metadata';
import { ApolloDriver } from '@nestjs/apollo';
import { type INestApplication, Injectable, NotFoundException } from '@nestjs/common';
import { APP_FILTER, APP_INTERCEPTOR } from '@nestjs/core';
import { Args, Field, GraphQLModule, ObjectType, Query, ResolveField, Resolver } from '@nestjs/graphql';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import {
  Bus,
  Respond,
  TrunklineError,
  TrunklineExceptionFilter,
  TrunklineExceptionInterceptor,
  TrunklineModule,
} from '@trunkline/nest';
import { call, callError, dto } from '@trunkline/nest';
import { MinLength } from 'class-validator';

const SECRET = 'password=hunter2';
class Name {
  @MinLength(3, { message: 'too short' }) name!: string;
}
const Find = call('users.find', { request: dto(Name), reply: dto(Name) });
const NoFunds = callError<{ missing: number }>('NO_FUNDS', { status: 402 });

@Injectable()
class Users {
  @Respond(Find)
  find({ name }: Name) {
    if (name === 'missing') throw new NotFoundException('no such user');
    if (name === 'declared') throw NoFunds({ missing: 3 });
    if (name === 'crashed') throw new Error(SECRET);
    if (name === 'overloaded') throw new TrunklineError('OVERLOADED', SECRET);
    if (name === 'slow') throw new TrunklineError('TIMED_OUT', SECRET);
    return { name: name === 'invalid reply' ? '' : name };
  }
}

@ObjectType()
class Team {
  @Field() id!: string;
}

@Resolver(() => Team)
class Gateway {
  constructor(private readonly bus: Bus) {}

  @Query(() => String)
  async user(@Args('name') name: string) {
    return (await this.bus.request(Find, { name })).name;
  }

  @Query(() => Team)
  team() {
    return { id: '1' };
  }

  @ResolveField(() => String)
  member(@Args('name') name: string) {
    return this.user(name);
  }
}

let broker: EmbeddedBroker;
let users: TestingModule;
let gateway: INestApplication;
const logged: string[] = [];
const ENHANCERS = {
  filters: { provide: APP_FILTER, useClass: TrunklineExceptionFilter },
  interceptors: { provide: APP_INTERCEPTOR, useClass: TrunklineExceptionInterceptor },
};

async function start(kind: keyof typeof ENHANCERS) {
  broker = await EmbeddedBroker.start({ memory: true });
  const bus = (service: string) => TrunklineModule.forRoot({ service, engine: broker.engine() });
  users = await Test.createTestingModule({ imports: [bus('users')], providers: [Users] }).compile();
  await users.init();
  const graphQl = GraphQLModule.forRoot({
    driver: ApolloDriver,
    autoSchemaFile: true,
    fieldResolverEnhancers: [kind],
    includeStacktraceInErrorResponses: true, // The default, except in production and in tests.
  });
  const module = await Test.createTestingModule({
    imports: [bus('gateway'), graphQl],
    providers: [Gateway, ENHANCERS[kind]],
  }).compile();
  const record = (line: unknown) => void logged.push(String(line));
  gateway = module.createNestApplication({ logger: { log() {}, warn: record, error: record } });
  await gateway.listen(0, '127.0.0.1');
}

async function stop() {
  await gateway?.close();
  await users?.close();
  await broker.close();
}

const user = (name: string) => `{ user(name: "${name}") }`;
const member = (name: string) => `{ team { member(name: "${name}") } }`;

describe.each([
  ['a query', 'filters', user],
  ['a field resolver', 'filters', member],
  ['a query', 'interceptors', user],
  ['a field resolver', 'interceptors', member],
] as const)('%s with %s', (_, kind, queryFor) => {
  beforeAll(() => start(kind));
  afterAll(stop);

  async function query(name: string): Promise<string> {
    const body = JSON.stringify({ query: queryFor(name) });
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    return (await fetch(`${await gateway.getUrl()}/graphql`, request)).text();
  }

  it.each([
    ['x', 'Bad Request', { statusCode: 400, issues: [{ path: 'name', message: 'too short' }] }],
    ['missing', 'no such user', { statusCode: 404 }],
    ['declared', 'NO_FUNDS', { statusCode: 402, code: 'NO_FUNDS', details: { missing: 3 } }],
    ['crashed', 'Internal server error', { statusCode: 500 }],
    ['invalid reply', 'Internal server error', { statusCode: 500 }],
    ['overloaded', 'Service Unavailable', { statusCode: 503 }],
    ['slow', 'Gateway Timeout', { statusCode: 504 }],
  ])('maps the error of "%s" as a route does', async (name, message, originalError) => {
    const response = await query(name);
    expect(JSON.parse(response).errors).toMatchObject([{ message, extensions: { originalError } }]);
    expect(response).not.toMatch(/hunter2|users\.find/);
  });

  it('logs the text that it hides', async () => {
    logged.length = 0;
    await query('crashed');
    expect(logged).toContainEqual(expect.stringContaining(`responded with HANDLER_FAILED: ${SECRET}`));
  });
});
