import { expect, it } from '@jest/globals';
import { NotFoundException } from '@nestjs/common';
import { EventPattern, MessagePattern, RmqRecordBuilder, RpcException } from '@nestjs/microservices';
import { readHistory } from '@trunkline/bus/engine';
import { busInternals } from '@trunkline/bus/internal';
import { Respond, call, json } from '@trunkline/nest';
import type { TrunklineContext } from '@trunkline/nest/transport';
import { nodeClock } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { NEVER, Subject, concat, finalize, lastValueFrom, of, range, toArray } from 'rxjs';
import type { Handler, System } from './system.js';

const contract = (name: string) => call(name, { request: json(), reply: json() });
const fail = (error: Error) => () => Promise.reject(error);
const WITHOUT = { replaces: undefined, values: 'json' } as const;

export function requestCases(system: System): void {
  it('runs a burst together, as pending requests and not as streams', async () => {
    const release = new Subject<void>();
    let started = 0;
    await system.serve([[MessagePattern('get'), (id) => (started++, concat(release, of(id)))]]);
    const client = system.client();
    const ids = [...Array(60).keys()];
    const replies = Promise.all(ids.map((id) => lastValueFrom(client.send('get', id))));
    await until('all have started', () => started === 60);
    expect(client.health()).toMatchObject({ status: 'up', pendingRequests: 60, openStreams: 0 });
    release.complete();
    expect(await replies).toEqual(ids);
  });

  it('fails with NO_RESPONDER if nothing serves the pattern', async () => {
    const client = system.client({ limits: { responderAbsenceMs: 100 } });
    await expect(lastValueFrom(client.send('get', 1))).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  });

  it('sends several values to a ClientProxy and a stream, and the last to bus.request', async () => {
    const { server } = await system.serve([[MessagePattern('count'), (to) => range(0, to)]]);
    const bus = await system.native();
    expect(await lastValueFrom(system.client().send('count', 100).pipe(toArray()))).toEqual([...Array(100).keys()]);
    expect(await bus.request(contract('count'), 3)).toBe(2);
    const items = [];
    const Count = call.stream('count', { request: json(), item: json() });
    for await (const item of (await system.native()).requestStream(Count, 1)) items.push(item);
    expect(items).toEqual([0]);
    await until('no stream is open', () => server.health().openStreams === 0);
  });

  it.each([0, 1])('cancels the handler when the caller unsubscribes after %d values', async (count) => {
    let signal: AbortSignal | undefined;
    let [received, isEnded] = [0, false];
    const watch = (_: unknown, { message }: TrunklineContext) => {
      signal = message.signal;
      return concat(range(0, count), NEVER).pipe(finalize(() => (isEnded = true)));
    };
    await system.serve([[MessagePattern('watch'), watch]]);
    const subscription = system
      .client()
      .send('watch', {})
      .subscribe(() => received++);
    await until('it runs', () => signal !== undefined && received === count);
    subscription.unsubscribe();
    await until('its observable has ended', () => isEnded);
    expect(signal?.reason).toMatchObject({ code: 'ABORTED' });
  });

  it('cancels no other request when a caller unsubscribes during or after its own', async () => {
    await system.serve([[MessagePattern('get'), (id) => id]]);
    const client = system.client();
    const get = (id: number) => lastValueFrom(client.send('get', id));
    // The second request starts before the first one's subscription ends.
    expect(await new Promise((resolve) => client.send('get', 1).subscribe(() => resolve(get(2))))).toBe(2);
    client.send('get', 3).subscribe().unsubscribe();
    expect(await Promise.all([4, 5].map(get))).toEqual([4, 5]);
  });

  it('meets @Respond and bus.request, with the errors that each side expects', async () => {
    const body = { statusCode: 404, message: 'no user' };
    await system.serve([
      [MessagePattern('users.tenant'), (_, context: TrunklineContext) => context.getMetadata()],
      [MessagePattern('users.missing'), fail(new RpcException(body))],
    ]);
    const responders = {
      tenant: (_: unknown, message: TrunklineContext['message']) => message.header('tenant'),
      rpc: fail(new RpcException('no stock')),
      http: fail(new NotFoundException()),
      bug: fail(new Error('secret')),
      driver: fail(Object.assign(new Error('reset'), { code: 'ECONNRESET' })),
    };
    const bus = await system.native(
      Object.entries(responders).map(([name, run]) => [Respond(contract(name)) as MethodDecorator, run]),
    );
    const client = system.client();
    client.setOnDispatchHook((packet) => (packet.metadata = { tenant: 'a' }));
    const send = (name: string) => lastValueFrom(client.send(name, {})).catch((error: unknown) => error);
    expect(await Promise.all(Object.keys(responders).map(send))).toEqual([
      'a',
      { status: 'error', message: 'no stock' },
      { statusCode: 404, message: 'Not Found' },
      { status: 'error', message: 'Internal server error' },
      { status: 'error', message: 'reset', code: 'ECONNRESET' },
    ]);
    expect(await bus.request(contract('users.tenant'), {}, { headers: { tenant: 'b' } })).toEqual({ tenant: 'b' });
    await expect(bus.request(contract('users.missing'), {})).rejects.toMatchObject({ remote: { status: 404, body } });
  });

  it('runs each request and emit once while servers, and then clients, adopt replaces', async () => {
    const runs: number[] = [];
    const handlers: Handler[] = [[MessagePattern({ cmd: 'run' }), (id) => (runs.push(id), id)]];
    let sent = 0;
    const use = async (client: ReturnType<System['client']>) => {
      for (let round = 0; round < 5; round++) {
        expect(await lastValueFrom(client.send({ cmd: 'run' }, sent))).toBe(sent++);
        await lastValueFrom(client.emit({ cmd: 'run' }, sent++));
      }
    };
    const before = system.client(WITHOUT);
    const first = await system.serve(handlers, WITHOUT);
    await use(before);
    await Promise.all([system.serve(handlers), use(before)]);
    await use(before);
    await first.app.close();
    await use(system.client());
    await use(before);
    await until('all have run', () => runs.length >= sent);
    expect(runs.toSorted((a, b) => a - b)).toEqual([...Array(sent).keys()]);
    expect(system.logs).toEqual([]);
  });

  it('reaches an @EventPattern with a warning, and leaves its topic a topic', async () => {
    const { server } = await system.serve([[EventPattern('seen'), (id) => id]]);
    expect(await lastValueFrom(system.client().send('seen', 7))).toBe(7);
    expect(await busInternals(server.bus).connection.engine.capabilities.hasChannel('seen.control')).toBe(false);
    expect(system.logs).toEqual([expect.stringContaining('its requests are stored in full')]);
  });

  it('finishes a request during a shutdown, and ends an open stream with a retriable error', async () => {
    const [release, values] = [new Subject<void>(), new Subject<number>()];
    const { app } = await system.serve(
      [
        [MessagePattern('slow'), () => concat(release, of('done'))],
        [MessagePattern('watch'), () => concat(of(1), values)],
      ],
      { drainMs: 500 },
    );
    const client = system.client();
    const results = Promise.allSettled(['slow', 'watch'].map((name) => lastValueFrom(client.send(name, {}))));
    await until('both run', () => release.observed && client.health()?.openStreams === 1);
    const closed = app.close();
    setTimeout(() => release.complete(), 50);
    await closed;
    expect(await results).toMatchObject([{ value: 'done' }, { reason: { status: 'error', retriable: true } }]);
    expect(values.observed).toBe(false);
  });
}

/** For engines with a router. */
export function recordCases(system: System): void {
  it('stores neither the payloads nor the headers of a login', async () => {
    await system.serve([
      [MessagePattern('login'), (ok) => (ok === 'secret' ? 'secret' : fail(new RpcException('secret'))())],
    ]);
    const client = system.client({ headers: { authorization: 'secret', 'x:key': 'secret' } });
    await lastValueFrom(client.send('login', new RmqRecordBuilder('secret').build()));
    await expect(lastValueFrom(client.send('login', 'other'))).rejects.toEqual({ status: 'error', message: 'secret' });
    let stored: string[] = [];
    await until('the copies are written', async () => {
      stored = [];
      for (const channel of ['login', 'web.inbox'])
        for await (const { value, headers } of readHistory({ engine: system.engine, clock: nodeClock }, channel))
          stored.push(Buffer.concat([value ?? Buffer.of(), ...headers.values()]).toString());
      return stored.length === 4;
    });
    expect(stored.join()).not.toContain('secret');
  });
}
