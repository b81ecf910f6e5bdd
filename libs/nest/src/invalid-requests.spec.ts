import 'reflect-metadata';
import { Body, Controller, type INestApplication, Injectable, Param, Post } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { IsEmail } from 'class-validator';
import { z } from 'zod';
import { Bus, Respond, TrunklineExceptionFilter, TrunklineModule, type UploadMessage } from './index.js';
import { call, dto, json, schema, topic } from './index.js';

class SignUp {
  @IsEmail() email!: string;
}
const [checked, any] = [dto(SignUp), json<SignUp>()];
const Register = call('register', { request: checked, reply: any });
const Forward = call('forward', { request: any, reply: any });
const WithSchema = call('schema', {
  request: schema(z.object({ email: z.email('email must be an email') })),
  reply: any,
});
const Stream = call.stream('stream', { request: checked, item: any });
const Upload = call.upload('upload', { request: checked, part: any, reply: any });
const Parts = call.upload('parts', { request: any, part: checked, reply: any });
const Reply = call('reply', { request: any, reply: checked });
const ForwardReply = call('forward-reply', { request: any, reply: any });
const Items = call.stream('items', { request: any, item: checked });
const Publish = call('publish', { request: any, reply: any });

@Injectable()
class Users {
  constructor(private readonly bus: Bus) {}

  @Respond(Register)
  @Respond(WithSchema)
  @Respond(Upload)
  @Respond(Reply)
  echo(user: { email: string }) {
    return user;
  }

  @Respond(Stream)
  @Respond(Items)
  *stream(user: { email: string }) {
    yield user;
  }

  @Respond(Parts)
  async parts(user: SignUp, { parts }: UploadMessage<SignUp>) {
    for await (const part of parts) user = part;
    return user;
  }

  @Respond(Forward)
  forward(user: SignUp) {
    return this.bus.request(Register, user);
  }

  @Respond(ForwardReply)
  forwardReply(user: SignUp) {
    return this.bus.request(Reply, user);
  }

  @Respond(Publish)
  async publish(user: SignUp) {
    await this.bus.publish(topic('registered', checked), user);
    return user;
  }
}

@Controller()
class Gateway {
  constructor(private readonly bus: Bus) {}

  @Post(':name')
  async post(@Param('name') name: string, @Body() user: SignUp) {
    const all = [Register, Forward, WithSchema, Stream, Upload, Parts, Reply, ForwardReply, Items, Publish];
    const contract = all.find((each) => each.name === name)!;
    if (contract.kind === 'upload') return this.bus.upload(contract, user, [user]);
    if (contract.kind === 'call') return this.bus.request(contract as typeof Forward, user);
    return (await this.bus.requestStream(contract, user).next()).value;
  }
}

describe.each([false, true])('with validateOnSend: %s', (validateOnSend) => {
  let app: INestApplication;
  const logged: unknown[] = [];
  beforeAll(async () => {
    const module = await Test.createTestingModule({
      imports: [TrunklineModule.forRoot({ service: 'shop', engine: memory(), validateOnSend })],
      controllers: [Gateway],
      providers: [Users, { provide: APP_FILTER, useClass: TrunklineExceptionFilter }],
    }).compile();
    const record = (line: unknown) => void logged.push(line);
    app = module.createNestApplication({ logger: { log() {}, warn: record, error: record } });
    await app.listen(0, '127.0.0.1');
  });
  afterAll(() => app.close());

  async function post(name: string, email: string) {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ email }),
    };
    const response = await fetch(`${await app.getUrl()}/${name}`, request);
    return { status: response.status, body: await response.json() };
  }

  it.each(['register', 'forward', 'schema', 'stream', 'upload', 'parts'])(
    'an invalid request of "%s" gives 400 with its issues, and no warning',
    async (name) => {
      logged.length = 0;
      expect(await post(name, 'ada@example.com')).toEqual({ status: 201, body: { email: 'ada@example.com' } });
      const issues = [{ path: 'email', message: 'email must be an email' }];
      const body = { statusCode: 400, error: 'Bad Request', message: ['email: email must be an email'], issues };
      expect({ ...(await post(name, 'ada')), logged }).toEqual({ status: 400, body, logged: [] });
    },
  );

  it.each(['reply', 'forward-reply', 'items', ...(validateOnSend ? ['publish'] : [])])(
    'an invalid payload from the responder of "%s" gives 500',
    async (name) => {
      const body = { statusCode: 500, message: 'Internal server error' };
      expect(await post(name, 'ada')).toEqual({ status: 500, body });
    },
  );
});
