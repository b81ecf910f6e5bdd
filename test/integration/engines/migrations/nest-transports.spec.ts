// Runs one controller on Nest's RabbitMQ, Redis, NATS and TCP transports and on Trunkline's, and compares what both sides see.
import 'reflect-metadata';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { headers as natsHeaders } from '@nats-io/transport-node';
import { Catch, Controller, Module, type Type, UseFilters } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  type ClientProxy,
  ClientProxyFactory,
  Ctx,
  EventPattern,
  MessagePattern,
  NatsRecordBuilder,
  NatsContext,
  Payload,
  RedisContext,
  RmqContext,
  RmqRecordBuilder,
  TcpContext,
  RpcException,
  Transport,
} from '@nestjs/microservices';
import { embedded } from '@trunkline/engine-embedded';
import { type PacketOptions, TrunklineClient, type TrunklineContext, TrunklineServer } from '@trunkline/nest/transport';
import { freePort, itUnless, startRedis, until, whyLeftOut } from '@trunkline/test-support';
import { EMPTY, concat, interval, lastValueFrom, materialize, of, take, throwError, toArray } from 'rxjs';
import { startNats, startRabbitMq, whyNoProgram } from '../../../examples/other-brokers.js';

class Money {
  constructor(readonly cents: number) {}
  toString(): string {
    return 'not JSON';
  }
}

const PRIMITIVES = [false, true, 0, 15, -1.5, NaN, '', '15', 'null', '{"a":1}', '\0é😀'];
const OBJECTS = [[], [1, null], { key: 'theme', value: 'dark' }, { value: null }, { pattern: 'x', data: undefined }];
const PAYLOADS = [...PRIMITIVES, ...OBJECTS, new Date(0), new Money(5), Buffer.from('ab')];
const fail = (error: unknown) => (): never => {
  throw error;
};
const OUTCOMES: Record<string, () => unknown> = {
  null: () => null,
  undefined: () => undefined,
  empty: () => EMPTY,
  stream: () => of(1, null, false, 'last'),
  streamWithUndefined: () => of(1, undefined, 'last'),
  slowStream: () => interval(10).pipe(take(3)),
  streamError: () =>
    concat(
      of(1),
      throwError(() => new RpcException('late')),
    ),
  error: fail(new Error('secret')),
  rpcText: fail(new RpcException('no stock')),
  rpcObject: fail(new RpcException({ code: 409, fields: ['a'] })),
};
const FILTERED = [404, '404', '{"a":1}', ['a'], new Error('x')];

@Catch()
class Unwrap {
  catch({ cause }: Error) {
    return throwError(() => cause);
  }
}

let events: unknown[] = [];

@Controller()
class Rules {
  @MessagePattern({ cmd: 'echo' })
  echo(data: unknown) {
    return data;
  }

  @MessagePattern('outcome')
  outcome(name: string) {
    return OUTCOMES[name]!();
  }

  @MessagePattern('filtered')
  @UseFilters(new Unwrap())
  filtered(index: number) {
    throw new Error('wrapped', { cause: FILTERED[index] });
  }

  @MessagePattern('rules:name')
  name(@Payload() getter: 'getChannel' | 'getSubject' | 'getPattern', @Ctx() context: TrunklineContext) {
    return context[getter]();
  }

  @EventPattern('seen')
  seen([index, data]: [number, unknown]) {
    events[index] = data;
    return index;
  }
}

@Module({ controllers: [Rules] })
class RulesModule {}

let notes: string[] = [];

/** Handlers that use what only their own transport has. */
@Controller()
class Specifics {
  @MessagePattern('context')
  context(@Payload() data: unknown, @Ctx() context: unknown) {
    if (context instanceof RedisContext || context instanceof TcpContext)
      return { data, metadata: context.getMetadata() };
    if (context instanceof NatsContext) {
      const headers = context.getHeaders();
      return { data, tenant: headers?.get('tenant'), roles: headers?.values('Role'), missing: headers?.get('role') };
    }
    if (!(context instanceof RmqContext)) throw new Error('unknown context');
    const { content, fields, properties } = context.getMessage();
    context.getChannelRef().ack(context.getMessage());
    const { headers, priority, messageId } = properties;
    return { data, headers, priority, messageId, raw: JSON.parse(content).data, routingKey: fields.routingKey };
  }

  @EventPattern('mail', Transport.RMQ)
  mail(@Payload() action: string, @Ctx() context: RmqContext) {
    const [channel, message] = [context.getChannelRef(), context.getMessage()];
    notes.push(`${action}, redelivered: ${message.fields.redelivered}`);
    if (action === 'ack later') setTimeout(() => channel.ack(message), 50);
    else if (action === 'drop') channel.nack(message, false, false);
    else if (action === 'requeue' && !message.fields.redelivered) channel.nack(message);
    else channel.ack(message);
    if (action === 'throw') throw new Error('after the ack');
  }

  @EventPattern('orders.placed')
  exact(@Ctx() context: object) {
    note('exact', context);
  }

  @EventPattern('orders.*')
  star(@Ctx() context: object) {
    note('*', context);
  }

  @EventPattern('orders.>', Transport.NATS)
  tail(@Ctx() context: object) {
    note('>', context);
  }

  @EventPattern('orders.#', Transport.RMQ)
  hash(@Ctx() context: object) {
    note('#', context);
  }
}

function note(handler: string, context: object): void {
  if (context instanceof RmqContext) context.getChannelRef().ack(context.getMessage());
  if (context instanceof NatsContext) notes.push(`${handler}: ${context.getSubject()}`);
  else if (context instanceof RedisContext) notes.push(`${handler}: ${context.getChannel()}`);
  else notes.push(`${handler}: ${(context as RmqContext).getPattern()}`);
}

@Module({ controllers: [Specifics] })
class SpecificsModule {}

const open: { close(): unknown }[] = [];
afterAll(async () => {
  for (const each of open.toReversed()) await each.close();
});

async function serve(options: object, client: ClientProxy, root: Type = RulesModule): Promise<ClientProxy> {
  const app = await NestFactory.createMicroservice(root, { ...options, logger: false });
  open.push(app, client);
  await app.listen();
  return client;
}

const notifications = (client: ClientProxy, pattern: unknown, data: unknown) =>
  lastValueFrom(client.send(pattern, data).pipe(materialize(), toArray()));

async function observe(client: ClientProxy, getter: string, outcomes: string[]) {
  const sendAll = (pattern: unknown, all: readonly unknown[]) =>
    Promise.all(all.map(async (data) => ({ data, received: await notifications(client, pattern, data) })));
  const replies = await sendAll({ cmd: 'echo' }, PAYLOADS);
  events = [];
  for (const entry of PAYLOADS.entries()) await lastValueFrom(client.emit('seen', entry));
  await until('all events are handled', () => Object.keys(events).length === PAYLOADS.length);
  return {
    replies,
    events: [...events],
    outcomes: await sendAll('outcome', outcomes),
    filtered: await sendAll('filtered', [...FILTERED.keys()]),
    requestToEventHandler: await notifications(client, 'seen', [0, 0]),
    pattern: await notifications(client, 'rules:name', getter),
  };
}

let trunkline: ClientProxy;
beforeAll(async () => {
  const options = { engine: embedded({ memory: true }), values: 'json' } as const;
  const strategy = new TrunklineServer({ service: 'rules', ...options });
  trunkline = await serve({ strategy }, new TrunklineClient({ service: 'web', ...options }));
});

type Replaced = NonNullable<PacketOptions['replaces']>;

const original = (transport: Replaced, options: object, root?: Type, serverOnly = {}) =>
  serve(
    { transport, options: { ...options, ...serverOnly } },
    ClientProxyFactory.create({ transport, options } as never),
    root,
  );

function replacement(replaces: Replaced, root?: Type, serverOnly = {}) {
  const options = { engine: embedded({ memory: true }), replaces, channelNames: { prefix: '' } };
  const strategy = new TrunklineServer({ service: 'rules', patterns: { refreshMs: 100 }, ...options, ...serverOnly });
  return serve({ strategy }, new TrunklineClient({ service: 'web', ...options }), root);
}

async function compare(transport: Replaced, options: object, getter: string): Promise<ClientProxy> {
  const client = await original(transport, options);
  // Nest's RabbitMQ client misreads an undefined value as the end of its stream.
  const outcomes = Object.keys(OUTCOMES).filter(
    (name) => transport !== Transport.RMQ || name !== 'streamWithUndefined',
  );
  const expected = await observe(client, getter, outcomes);
  expect(await observe(trunkline, getter, outcomes)).toEqual(expected);
  expect(await observe(await replacement(transport), getter, outcomes)).toEqual(expected);
  return client;
}

/** `runs` is the number of runs of event handlers. */
async function compareSpecifics(transport: Replaced, options: object, record: unknown, runs: number): Promise<void> {
  const isRmq = transport === Transport.RMQ;
  const observeSpecifics = async (client: ClientProxy) => {
    notes = [];
    for (const pattern of ['orders', 'ordersx', 'orders.placed', 'orders.paid', 'orders.eu.paid', 'orders.a:b'])
      await lastValueFrom(client.emit(pattern, {}));
    for (const action of isRmq ? ['ack', 'ack later', 'throw', 'drop', 'requeue'] : [])
      await lastValueFrom(client.emit('mail', action));
    await until('all events are handled', () => notes.length >= runs, 30_000);
    const plain = await lastValueFrom(client.send('context', 7));
    if (record === undefined) client.setOnDispatchHook((packet) => (packet.metadata = { tenant: 'a', 'x:y': 'é' }));
    return { plain, record: await lastValueFrom(client.send('context', record ?? 7)), notes: notes.toSorted() };
  };
  const serverOnly = isRmq ? { noAck: false } : {};
  const expected = await observeSpecifics(
    await original(transport, { ...options, wildcards: true }, SpecificsModule, serverOnly),
  );
  expect(expected.notes).toHaveLength(runs);
  expect(await observeSpecifics(await replacement(transport, SpecificsModule, serverOnly))).toEqual(expected);
}

itUnless(undefined, 'matches the TCP transport', async () => {
  await compare(Transport.TCP, { host: '127.0.0.1', port: await freePort() }, 'getPattern');
  await compareSpecifics(Transport.TCP, { host: '127.0.0.1', port: await freePort() }, undefined, 1);
});

itUnless(whyLeftOut('redis-server'), 'matches the Redis transport', async () => {
  const server = await startRedis();
  open.push(server);
  const options = { host: '127.0.0.1', port: server.port };
  await compare(Transport.REDIS, options, 'getChannel');
  await compareSpecifics(Transport.REDIS, options, undefined, 5);
});

itUnless(whyNoProgram('nats-server'), 'matches the NATS transport', async () => {
  const server = await startNats();
  open.push(server);
  const nats = await compare(Transport.NATS, { servers: [server.url] }, 'getSubject');
  const echoRecord = (client: ClientProxy) => notifications(client, { cmd: 'echo' }, new NatsRecordBuilder(7).build());
  expect(await echoRecord(trunkline)).toEqual(await echoRecord(nats));
  const headers = natsHeaders();
  headers.set('tenant', 'a');
  for (const role of ['admin', 'a, b']) headers.append('Role', role);
  await compareSpecifics(
    Transport.NATS,
    { servers: [server.url] },
    new NatsRecordBuilder(7).setHeaders(headers).build(),
    8,
  );
});

itUnless(whyNoProgram('rabbitmq-server'), 'matches the RabbitMQ transport', async () => {
  const server = await startRabbitMq();
  open.push(server);
  await compare(Transport.RMQ, { urls: [server.url], queue: 'rules' }, 'getPattern');
  const headers = { tenant: 'a', 'x-retries': 2, 'content-type': 'x', nested: { isSet: true } } as never;
  const record = new RmqRecordBuilder(7).setOptions({ headers, priority: 3, messageId: 'm1' }).build();
  await compareSpecifics(Transport.RMQ, { urls: [server.url], queue: 'specifics' }, record, 11);
});
