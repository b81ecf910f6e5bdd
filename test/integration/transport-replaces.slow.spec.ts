// engines/migrations/transport-replaces.spec.ts runs the shared cases on servers.
import { describe, expect, it, jest } from '@jest/globals';
import { Controller } from '@nestjs/common';
import { EventPattern, MessagePattern, type RmqContext, RmqRecordBuilder, Transport } from '@nestjs/microservices';
import { memory } from '@trunkline/engine-memory';
import { TrunklineHealthIndicator, TrunklineModule } from '@trunkline/nest';
import type { TrunklineContext, TrunklineServerOptions } from '@trunkline/nest/transport';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { eventCases } from './transport/events.js';
import { portedCases, prefetchCases } from './transport/ported.js';
import { recordCases, requestCases } from './transport/requests.js';
import { type Overrides, System } from './transport/system.js';

const system = new System(() => memory());

describe('the transport', () => {
  requestCases(system);
  recordCases(system);
  eventCases(system);
  describe('of a ported service', () => {
    prefetchCases(system);
    portedCases(system);
  });

  it('creates the topic of a @MessagePattern with the retention and flushing of events, on both sides', async () => {
    const engine = memory();
    const ensure = jest.spyOn(engine, 'ensure');
    const options = { engine, replaces: Transport.TCP } as const;
    await system.serve([[MessagePattern('mail'), () => 1]], options);
    await lastValueFrom(system.client(options).send('mail', {}));
    const specs = ensure.mock.calls.flatMap(([each]) => each).filter(({ channel }) => channel === 'mail');
    const spec = { channel: 'mail', flush: 'default', isRequestPattern: true, partitions: 1 };
    // The responder, the subscriber and the caller.
    expect(specs).toEqual([{ ...spec, isRequests: true }, spec, { ...spec, isRequests: true }]);
  });

  it('keeps environments apart with channelNames, and shows handlers their own patterns', async () => {
    const seen: string[] = [];
    const where = (_: unknown, context: TrunklineContext) => `${context.getPattern()} in ${context.getTopic()}`;
    const channelNames = { prefix: 'test.' };
    const client = system.client({ channelNames });
    await lastValueFrom(system.client().emit('orders.other', {}));
    await lastValueFrom(client.emit('orders.placed', {}));
    await system.serve(
      [
        [MessagePattern('get'), where],
        [EventPattern('seen'), where],
        [EventPattern('orders.*'), (_, context) => seen.push(where(_, context))],
      ],
      { channelNames },
    );
    for (const name of ['get', 'seen'])
      expect(await lastValueFrom(client.send(name, {}))).toBe(`${name} in test.${name}`);
    await until('the event has arrived', () => seen.length > 0);
    expect(seen).toEqual(['orders.placed in test.orders.placed']);
  });

  it.each([Transport.NATS, undefined] as const)('propagates named headers, with replaces: %s', async (replaces) => {
    const inner = system.client({ replaces, propagateHeaders: ['tenant'] });
    await system.serve(
      [
        [MessagePattern('outer'), () => inner.send('inner', {})],
        [MessagePattern('inner'), (_, context: TrunklineContext) => context.getMetadata()],
      ],
      { replaces },
    );
    const client = system.client({ replaces });
    client.setOnDispatchHook((packet) => (packet.metadata = { tenant: 'a', locale: 'de' }));
    expect(await lastValueFrom(client.send('outer', {}))).toEqual({ tenant: 'a' });
  });

  it.each([Transport.NATS, undefined] as const)('encodes values as Nest does, with replaces: %s', async (replaces) => {
    const [value, seen] = [{ tags: new Set(['a']), ratio: NaN }, [] as unknown[]];
    await system.serve(
      [
        [MessagePattern('ask'), (data) => (seen.push(data), value)],
        [EventPattern('tell'), (data) => seen.push(data)],
      ],
      { replaces },
    );
    const client = system.client({ replaces });
    seen.push(await lastValueFrom(client.send('ask', value)));
    await lastValueFrom(client.emit('tell', value));
    await until('the event has arrived', () => seen.length === 3);
    expect(seen).toEqual(Array(3).fill({ tags: {}, ratio: null }));
  });

  it("is part of the application's health", async () => {
    const imports = [TrunklineModule.forRoot({ service: 'users', engine: system.engine })];
    const { app, server } = await system.serve([[MessagePattern('get'), () => {}]], {}, { imports });
    const indicator = app.get(TrunklineHealthIndicator);
    const handlers = () => indicator.all().flatMap(({ lanes }) => lanes.map(({ name }) => name));
    expect(handlers()).toEqual(['respond get', 'subscribe get']);
    indicator.watch(server);
    expect(handlers()).toHaveLength(2);
  });
});

describe('a RabbitMQ handler', () => {
  const ack = (context: RmqContext) => context.getChannelRef().ack(context.getMessage());
  const nack = (context: RmqContext, requeue?: boolean) =>
    context.getChannelRef().nack(context.getMessage(), false, requeue);
  const later = (run: () => void) => void setTimeout(run, 20);
  const fail = () => Promise.reject(new Error('failed'));
  const MANUAL = { noAck: false };

  it.each<[string, Overrides<TrunklineServerOptions>, (context: RmqContext) => unknown, number, number]>([
    ['acks and then throws', {}, (context) => (ack(context), fail()), 1, 0],
    ['acks after it has returned', MANUAL, (context) => later(() => ack(context)), 1, 0],
    ['acks a copy of its message', MANUAL, (context) => context.getChannelRef().ack({ ...context.getMessage() }), 1, 0],
    ['nacks', {}, (context) => nack(context), 15, 1],
    ['nacks late, without requeueing', MANUAL, (context) => later(() => nack(context, false)), 1, 1],
    ['throws', MANUAL, fail, 15, 1],
    ['never acks', { ...MANUAL, ackTimeoutMs: 5 }, () => {}, 15, 1],
    [
      'acks and publishes through its channel',
      MANUAL,
      (context) => (ack(context), context.getChannelRef().publish()),
      1,
      1,
    ],
  ])('that %s', async (_, options, handle, expectedRuns, deadLetters) => {
    let runs = 0;
    const { count } = await system.serve(
      [[EventPattern('mail', Transport.RMQ), (_data, context) => (runs++, handle(context))]],
      options,
    );
    await lastValueFrom(system.client().emit('mail', {}));
    await until('it is finished', () => count('handled') + count('deadLettered') === 1);
    expect({ runs, deadLetters: count('deadLettered') }).toEqual({ runs: expectedRuns, deadLetters });
  });

  it('acks a batch with allUpTo', async () => {
    let runs = 0;
    const handle = (_: unknown, context: RmqContext) =>
      ++runs === 3 && context.getChannelRef().ack(context.getMessage(), true);
    const { count } = await system.serve([[EventPattern('mail'), handle]], MANUAL);
    await lastValueFrom(system.client().emitBatch('mail', { messages: [1, 2, 3] }));
    await until('all are finished', () => count('handled') === 3);
    expect(runs).toBe(3);
  });

  it("does not hide another handler's failure with its ack", async () => {
    const runs = { acks: 0, failsOnce: 0 };
    const { count } = await system.serve(
      [
        [EventPattern('mail'), (_, context) => (runs.acks++, ack(context))],
        [EventPattern('mail'), () => ++runs.failsOnce === 1 && fail()],
      ],
      MANUAL,
    );
    await lastValueFrom(system.client().emit('mail', {}));
    await until('it is finished', () => count('handled') === 1);
    expect(runs).toEqual({ acks: 1, failsOnce: 2 });
  });

  it('gets an error logged for a late nack without noAck: false', async () => {
    await system.serve([[EventPattern('mail'), (_, context) => later(() => nack(context))]]);
    await lastValueFrom(system.client().emit('mail', {}));
    await until('it is logged', () => system.logs.length > 0);
    expect(system.logs).toEqual([expect.stringContaining('nack has no effect on a message of mail')]);
  });
});

describe('what cannot work', () => {
  it.each<[string, Overrides<TrunklineServerOptions>, MethodDecorator]>([
    ['omit it', { replaces: Transport.KAFKA as never }, EventPattern('a')],
    ['got Transport.MQTT', { replaces: Transport.MQTT as never }, EventPattern('a')],
    ["remove values: 'kafka'", { values: 'kafka' }, EventPattern('a')],
    ['replaces cannot be combined with parser', { parser: {} }, EventPattern('a')],
    ['needs replaces: Transport.RMQ', { replaces: Transport.NATS, noAck: false }, EventPattern('a')],
    ['ackTimeoutMs must be', { noAck: false, ackTimeoutMs: NaN }, EventPattern('a')],
    ['channelNames needs replaces', { replaces: undefined, channelNames: { prefix: 'a.' } }, EventPattern('a')],
    ['record: false needs replaces', { replaces: undefined, record: false }, EventPattern('a')],
    ['redeliver: false needs replaces', { replaces: undefined, redeliver: false }, EventPattern('a')],
    ['redeliver must be true or false', { redeliver: 'no' as never }, EventPattern('a')],
    ['prefetchCount must be', { prefetchCount: -1 }, EventPattern('a')],
    ['breaker.failures must be', { breaker: { failures: 0 } }, EventPattern('a')],
    ['list its patterns', {}, MessagePattern('a.*')],
    ['remove broadcast', {}, MessagePattern('a', { broadcast: true })],
    ['only as its last segment', {}, EventPattern('a.>.b')],
  ])('fails start-up with "%s"', async (text, options, decorator) => {
    await expect(system.serve([[decorator, () => {}]], options)).rejects.toThrow(text);
  });

  it.each([Transport.TCP, Transport.RMQ] as const)(
    'requires a prefix on both sides, with replaces: %s',
    async (replaces) => {
      for (const channelNames of [undefined, { rename: {} }]) {
        const options = { replaces, channelNames };
        await expect(system.serve([[EventPattern('a'), () => {}]], options)).rejects.toThrow(
          'needs channelNames.prefix',
        );
        expect(() => system.client(options)).toThrow('needs channelNames.prefix');
      }
    },
  );

  it("fails start-up for a controller that publishes through its context's channel, and for no other", async () => {
    @Controller()
    class Acks {
      readonly channel = { publish: (text: string) => text };

      @EventPattern('a')
      handle(_data: unknown, context: RmqContext) {
        const channel = context.getChannelRef();
        // channel.publish()
        this.channel.publish('channel.publish()');
        channel.ack(context.getMessage());
      }

      shadowsInLoop(context: RmqContext) {
        for (const channel of [this.channel]) channel.publish('mail');
        const channel = context.getChannelRef();
        channel.ack(context.getMessage());
      }

      shadowsInCallback(context: RmqContext) {
        const channel = context.getChannelRef();
        channel.ack(context.getMessage());
        return [this.channel].map((channel, at) => channel.publish(`mail ${at}`));
      }
    }
    @Controller()
    class Republishes extends Acks {
      retry(context: RmqContext) {
        const channel = context.getChannelRef();
        channel.sendToQueue('retries', context.getMessage().content);
      }
    }
    await system.serve([], {}, { controllers: [Acks] });
    await expect(system.serve([], {}, { controllers: [Republishes] })).rejects.toThrow(
      'Republishes.retry calls sendToQueue()',
    );
  });

  it.each([{ CC: 'other' }, { expiration: 'soon' }])('fails the send of a record with %j', async (options) => {
    const [client, record] = [system.client(), new RmqRecordBuilder(1).setOptions(options).build()];
    await expect(lastValueFrom(client.emit('a', record))).rejects.toThrow(Object.keys(options)[0]);
    await expect(lastValueFrom(client.send('a', record))).rejects.toThrow(Object.keys(options)[0]);
  });

  it.each([Transport.RMQ, undefined] as const)(
    'warns of a handler that no server binds, with replaces: %s',
    async (replaces) => {
      await system.serve(
        [
          [EventPattern('a', Transport.NATS), () => {}],
          [EventPattern('b', replaces ?? Transport.KAFKA), () => {}],
        ],
        { replaces },
      );
      expect(system.logs).toEqual([expect.stringContaining('Handlers.handler0 is tagged with Transport.NATS')]);
    },
  );
});
