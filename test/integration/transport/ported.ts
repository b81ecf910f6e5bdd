// The options that keep the behavior of a replaced transport.
import { expect, it } from '@jest/globals';
import { UseInterceptors, applyDecorators } from '@nestjs/common';
import { EventPattern, MessagePattern, type RmqContext, Transport } from '@nestjs/microservices';
import { fixed } from '@trunkline/nest';
import type { TrunklineContext } from '@trunkline/nest/transport';
import { until } from '@trunkline/test-support';
import { setTimeout as sleep } from 'node:timers/promises';
import { ReplaySubject, firstValueFrom, lastValueFrom, timeout } from 'rxjs';
import type { Handler, System } from './system.js';

const WAIT_MS = 30_000;
const range = (length: number) => [...Array(length).keys()];

/** A handler that ignores its signal, and returns only after `release`. */
function blocking() {
  const released = new ReplaySubject<string>();
  const runs: unknown[] = [];
  const handle = (data: unknown) => (runs.push(data), firstValueFrom(released));
  const started = (count = 1) => until(`${count} have started`, () => runs.length >= count, WAIT_MS);
  return { runs, handle, started, release: () => released.next('done') };
}

export function prefetchCases(system: System): void {
  it.each([1, 3])('runs %d of all events and requests at a time, in the order of their keys', async (prefetchCount) => {
    const patterns = ['created', 'paid', 'stock.low', 'everyone'];
    const seen = new Map([...patterns, 'get'].map((pattern) => [pattern, [] as number[]]));
    const attempts = new Set<number>();
    let [running, most] = [0, 0];
    const handle = async (id: number, context: TrunklineContext) => {
      most = Math.max(most, ++running);
      attempts.add(context.message.attempt);
      await until('the limit is reached', () => most >= prefetchCount, WAIT_MS);
      await sleep(2);
      seen.get(context.getPattern())!.push(id);
      running--;
      return id;
    };
    const client = system.client({ ordered: true });
    const emit = (pattern: string) => lastValueFrom(client.emitBatch(pattern, { messages: range(20) }));
    await emit('stock.low');
    const decorators = ['created', 'paid', 'stock.*'].map((pattern) => EventPattern(pattern));
    decorators.push(EventPattern('everyone', { broadcast: true }), MessagePattern('get'));
    const { count } = await system.serve(
      decorators.map((each): Handler => [each, handle]),
      { prefetchCount, from: 'earliest' },
    );
    const replies = Promise.all(range(20).map((id) => lastValueFrom(client.send('get', id))));
    await Promise.all(['created', 'paid', 'everyone'].map(emit));
    expect(await replies).toEqual(range(20));
    await until('all are handled', () => count('handled') === 100, WAIT_MS);
    expect({ most, attempts: [...attempts], logs: system.logs }).toEqual({
      most: prefetchCount,
      attempts: [1],
      logs: [],
    });
    for (const pattern of patterns) expect(seen.get(pattern)).toEqual(range(20));
  });

  it('counts an event towards prefetchCount until its ack, beyond the default concurrency', async () => {
    let [unacknowledged, most] = [0, 0];
    const handle = (_: unknown, context: RmqContext) => {
      most = Math.max(most, ++unacknowledged);
      if (unacknowledged === 40) setTimeout(() => ((unacknowledged = 0), context.getChannelRef().ackAll()), 20);
    };
    const handlers = ['a', 'b'].map((pattern): Handler => [EventPattern(pattern), handle]);
    const { count } = await system.serve(handlers, { noAck: false, prefetchCount: 40 });
    for (const pattern of ['a', 'b']) await lastValueFrom(system.client().emitBatch(pattern, { messages: range(60) }));
    await until('all are handled', () => count('handled') === 120, WAIT_MS);
    expect(most).toBe(40);
  });

  it('drops a request that is cancelled while prefetchCount holds it back', async () => {
    const { runs, handle, started, release } = blocking();
    const handlers = [EventPattern('slow'), MessagePattern('get')].map((each): Handler => [each, handle]);
    const { server, count } = await system.serve(handlers, { prefetchCount: 1 });
    const client = system.client();
    client.emit('slow', 'event');
    await started();
    const request = client.send('get', 'cancelled').subscribe();
    const responder = () => server.health().lanes.find(({ name }) => name === 'respond get')!;
    await until('the request waits', () => responder().inFlight === 1, WAIT_MS);
    request.unsubscribe();
    await until('it is dropped', () => count('expired') === 1, WAIT_MS).finally(release);
    await lastValueFrom(client.send('get', 'next'));
    expect({ runs, logs: system.logs }).toEqual({ runs: ['event', 'next'], logs: [] });
  });

  it.each(['answered', 'cancelled'])('counts a method behind an interceptor after its request is %s', async (end) => {
    const { runs, handle, started, release } = blocking();
    const limit = timeout(end === 'answered' ? 5 : WAIT_MS);
    const intercepted = UseInterceptors({ intercept: (_, next) => next.handle().pipe(limit) });
    const { server } = await system.serve(
      [
        [applyDecorators(MessagePattern('slow'), intercepted), handle],
        [MessagePattern('get'), handle],
      ],
      { prefetchCount: 1 },
    );
    const client = system.client();
    const request = client.send('slow', 'first').subscribe({ error: () => {} });
    await started();
    if (end === 'cancelled') request.unsubscribe();
    await until('the request has ended', () => request.closed, WAIT_MS);
    const reply = lastValueFrom(client.send('get', 'second'));
    const hasWaited = () =>
      server.health().lanes.some(({ name, stalledMs }) => name === 'subscribe get' && stalledMs > 100);
    await until('the next one waits or runs', () => hasWaited() || runs.length > 1, WAIT_MS);
    const concurrent = [...runs];
    release();
    expect({ concurrent, reply: await reply }).toEqual({ concurrent: ['first'], reply: 'done' });
  });

  it('reports a stall while one pattern uses up prefetchCount and another waits', async () => {
    const { handle, started, release } = blocking();
    const { server, count } = await system.serve(
      ['a', 'b'].map((each): Handler => [EventPattern(each), handle]),
      { prefetchCount: 1 },
    );
    const isStalled = () => server.health().lanes.some(({ stalledMs }) => stalledMs > 0);
    system.client().emit('a', 1);
    await started();
    const wasStalled = isStalled();
    system.client().emit('b', 2);
    await until('health shows the stall', isStalled, WAIT_MS).finally(release);
    await until('both are handled', () => count('handled') === 2, WAIT_MS);
    expect({ before: wasStalled, after: isStalled() }).toEqual({ before: false, after: false });
  });

  it('leaves the events that prefetchCount holds back to another instance in a shutdown', async () => {
    const [old, next] = [blocking(), blocking()];
    const patterns = ['a', 'b', 'c'];
    const serve = (handle: Handler[1]) =>
      system.serve(
        patterns.map((each): Handler => [EventPattern(each), handle]),
        { prefetchCount: 1 },
      );
    const { server } = await serve(old.handle);
    const client = system.client();
    const sent = range(30).map((id) => lastValueFrom(client.emit(patterns[id % 3], id)));
    await Promise.all([...sent, old.started()]);
    const stopped = server.stopConsuming();
    for (const each of [old, next]) each.release();
    await Promise.all([stopped, serve(next.handle)]);
    expect(old.runs).toHaveLength(1);
    await next.started(29);
    expect([...old.runs, ...next.runs].toSorted((a, b) => Number(a) - Number(b))).toEqual(range(30));
    expect(system.logs).toEqual([]);
  });
}

export function portedCases(system: System): void {
  it.each([
    { redeliver: {}, charges: 1, outcome: 'RESPONDER_LOST' },
    { redeliver: { client: true }, charges: 2, outcome: 'done' },
    { redeliver: { client: true, server: false }, charges: 1, outcome: 'RESPONDER_LOST' },
  ])('runs a lost request $charges times with redeliver on $redeliver', async ({ redeliver, ...expected }) => {
    const [old, next] = [blocking(), blocking()];
    const options = (side: 'client' | 'server') =>
      redeliver[side] === undefined ? {} : { redeliver: redeliver[side] };
    const { server } = await system.serve([[MessagePattern('charge'), old.handle]], options('server'));
    const reply = lastValueFrom(system.client(options('client')).send('charge', 1)).catch(({ code }) => code);
    await old.started();
    next.release();
    await system.serve([[MessagePattern('charge'), next.handle]], options('server'));
    await server.bus.close(0);
    const outcome: unknown = await reply.finally(old.release);
    expect({ charges: old.runs.length + next.runs.length, outcome }).toEqual(expected);
  });

  it('keeps the events of an outage with breaker, while other patterns use its prefetchCount', async () => {
    let isDown = true;
    const handle = (_: unknown, context: RmqContext) =>
      context.getChannelRef()[isDown ? 'nack' : 'ack'](context.getMessage());
    const { server, count } = await system.serve(
      [
        [EventPattern('mail'), handle],
        [MessagePattern('get'), () => 1],
      ],
      { noAck: false, prefetchCount: 1, breaker: { failures: 2, backoff: fixed(10) } },
    );
    const client = system.client();
    await lastValueFrom(client.emitBatch('mail', { messages: range(5) }));
    await until('all attempts would be used', () => count('retried') > 75 || count('deadLettered') > 0, WAIT_MS);
    expect(server.health().status).toBe('down');
    expect(await lastValueFrom(client.send('get', {}))).toBe(1);
    isDown = false;
    await until('all are handled', () => count('handled') === 6, WAIT_MS);
    expect(count('deadLettered')).toBe(0);
  });

  it.each([Transport.TCP, undefined] as const)(
    'logs emits that fail unawaited, with replaces: %s',
    async (replaces) => {
      const client = system.client({ replaces });
      for (const _ of range(3)) client.emit({ cmd: 'big' }, 'x'.repeat(2_000_000));
      client.emit('empty', undefined);
      client.emit('small', 'x');
      await client.close();
      expect(system.logs).toEqual([
        'empty: an emit failed, so its event may be lost',
        '{"cmd":"big"}: an emit failed, so its event may be lost',
        '{"cmd":"big"}: 2 more emits failed',
      ]);
    },
  );

  it('separates two services that have the same patterns with channelNames', async () => {
    const services = ['users', 'orders'];
    const seen: string[] = [];
    for (const service of services) {
      const handlers: Handler[] = [
        [MessagePattern({ cmd: 'findAll' }), () => service],
        [EventPattern('reset'), (to: string) => seen.push(`${to} to ${service}`)],
      ];
      await system.serve(handlers, { service, channelNames: { prefix: `${service}.` } });
    }
    for (const service of services) {
      const client = system.client({ channelNames: { prefix: `${service}.` } });
      const replies = await Promise.all(range(20).map(() => lastValueFrom(client.send({ cmd: 'findAll' }, {}))));
      expect(new Set(replies)).toEqual(new Set([service]));
      client.emit('reset', service);
      await until('the event has arrived', () => seen.includes(`${service} to ${service}`), WAIT_MS);
    }
    expect({ seen, logs: system.logs }).toEqual({ seen: ['users to users', 'orders to orders'], logs: [] });
  });
}
