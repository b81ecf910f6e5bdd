// Handlers whose interceptor ends before their method does. Most methods ignore `signal`.
import { afterEach, describe, expect, it } from '@jest/globals';
import { type NestInterceptor, UseInterceptors, applyDecorators } from '@nestjs/common';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { busInternals } from '@trunkline/bus/internal';
import { type Bus, type Message, Reject, Respond, Subscribe, Work } from '@trunkline/nest';
import { call, fixed, json, queue, topic } from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { catchError, from, lastValueFrom, of, timeout } from 'rxjs';
import { failedInterceptorCases } from './failed-interceptors.js';
import type { System } from './transport/system.js';

const WAIT_MS = 30_000;
/** Long enough for a run to start, or a shutdown to end, if nothing held it back. */
const QUIET_MS = 400;
const retry = { attempts: 2, backoff: fixed(1) };
const text = json<string>();
const Jobs = queue('jobs', text, { retry });
const Events = topic('events', text);
const Ask = call('ask', { request: text, reply: text, timeoutMs: WAIT_MS });
const List = call.stream('list', { request: text, item: text, timeoutMs: WAIT_MS });
const Store = call.upload('store', { request: text, part: text, reply: text, timeoutMs: WAIT_MS });

const timesOut: NestInterceptor = { intercept: (_, next) => next.handle().pipe(timeout(20)) };
const fallsBack: NestInterceptor = { intercept: (_, next) => next.handle().pipe(catchError(() => of('early'))) };
const fallsBackToList: NestInterceptor = { intercept: (_, next) => next.handle().pipe(catchError(() => of([]))) };
const detaches: NestInterceptor = {
  intercept: (_, next) => {
    next.handle().subscribe();
    return of('early');
  },
};
const startsLate: NestInterceptor = {
  intercept: async (_, next) => of(await delay(60).then(() => lastValueFrom(next.handle()))),
};

const intercepted = (decorator: unknown, interceptors = [timesOut]): MethodDecorator =>
  applyDecorators(UseInterceptors(...interceptors), decorator as MethodDecorator);

/** A method that blocks until it is released. */
class BlockedMethod {
  readonly started: string[] = [];
  release!: () => void;
  readonly #released = new Promise<void>((resolve) => (this.release = resolve));

  readonly run = async (payload: unknown): Promise<string[]> => {
    this.started.push(String(payload));
    await this.#released;
    return [];
  };

  /** Expects that the run of `a` is alone until it is released, and that `later` follow it. */
  async expectAloneBefore(...later: string[]): Promise<void> {
    await until('a run starts', () => this.started.length > 0, WAIT_MS);
    await delay(QUIET_MS);
    expect(this.started).toEqual(['a']);
    this.release();
    await until('the others have run', () => this.started.length > later.length, WAIT_MS);
    expect(this.started).toEqual(['a', ...later]);
  }
}

let method = new BlockedMethod();

export function earlyInterceptorCases(system: System): void {
  describe('an interceptor that ends before the method', () => {
    afterEach(() => {
      method.release();
      method = new BlockedMethod();
    });
    messageCases(system);
    requestCases(system);
    transportCases(system);
  });
  failedInterceptorCases(system);
}

async function expectShutdownToWait(app: { close(): unknown }): Promise<void> {
  await until('a run starts', () => method.started.length > 0, WAIT_MS);
  const closed = Promise.resolve(app.close()).then(() => 'closed');
  // A closing bus gives any delivery another second.
  expect(await Promise.race([closed, delay(1_000 + QUIET_MS, 'waiting')])).toBe('waiting');
  method.release();
  await closed;
}

function messageCases(system: System): void {
  const enqueue = (bus: Bus, payload: string) => bus.enqueue(Jobs, payload, { key: 'k' });
  const publish = (bus: Bus, payload: string) => bus.publish(Events, payload, { key: 'k' });

  it.each([
    ['a job', Work(Jobs), enqueue],
    ['a batch', Work(Jobs, { batch: { size: 1 } }), enqueue],
    ['an event', Subscribe(Events, { retry }), publish],
  ])('does not free the key of %s, on two instances', async (_, decorator, send) => {
    await system.native([[intercepted(decorator), method.run]]);
    const bus = await system.native([[intercepted(decorator), method.run]]);
    for (const payload of ['a', 'b']) await send(bus, payload);
    await method.expectAloneBefore('a', 'b');
  });

  it.each([
    ['returns a fallback', [fallsBack, timesOut]],
    ['does not wait for it', [detaches]],
    ['times out before it starts', [fallsBack, timesOut, startsLate]],
  ])('does not free the slot of a job if it %s', async (_, interceptors) => {
    const bus = await system.native([[intercepted(Work(Jobs, { concurrency: 1 }), interceptors), method.run]]);
    await bus.enqueue(Jobs, 'a');
    await until('a run starts', () => method.started.length > 0, WAIT_MS);
    await bus.enqueue(Jobs, 'b');
    await method.expectAloneBefore('b');
  });

  it.each(['a job', 'an event of the transport'])('does not start a failed attempt at %s late', async (kind) => {
    const pool = new BlockedMethod();
    const transactions: Promise<unknown>[] = [];
    // Its first call waits for a connection, in a promise that cannot be unsubscribed from.
    const inTransaction: NestInterceptor = {
      intercept: (_, next) => {
        if (transactions.length > 0) return next.handle();
        transactions.push(pool.run('connect').then(() => lastValueFrom(next.handle())));
        return from(transactions[0]!);
      },
    };
    const interceptors = [timesOut, inTransaction];
    if (kind === 'a job') {
      await enqueue(await system.native([[intercepted(Work(Jobs), interceptors), method.run]]), 'a');
    } else {
      await system.serve([[intercepted(EventPattern('seen'), interceptors), method.run]], { replaces: undefined });
      await lastValueFrom(system.client({ replaces: undefined }).emit('seen', 'a'));
    }
    await until('the second attempt starts', () => method.started.length > 0, WAIT_MS);
    pool.release();
    await expect(Promise.race([transactions[0], delay(QUIET_MS)])).rejects.toMatchObject({ code: 'ABORTED' });
    expect(method.started).toEqual(['a']);
  });

  it('keeps a Reject that the method throws afterwards', async () => {
    const rejectLate = () => delay(100).then(() => Promise.reject(new Reject('no such order')));
    const bus = await system.native([[intercepted(Work(Jobs), [fallsBack, timesOut]), rejectLate]]);
    await bus.enqueue(Jobs, 'a');
    const lane = () => bus.health().lanes.find(({ name }) => name === 'work jobs')!;
    await until('it is settled', () => lane().handled + lane().deadLettered > 0, WAIT_MS);
    expect(lane()).toMatchObject({ deadLettered: 1, retried: 0 });
  });

  it('lets a shutdown wait for a job', async () => {
    const bus = await system.native([[intercepted(Work(Jobs)), method.run]]);
    await bus.enqueue(Jobs, 'a');
    await expectShutdownToWait(system.open.at(-1)!);
  });
}

function requestCases(system: System): void {
  const options = { concurrency: 1 };
  const request = (bus: Bus, payload: string) => bus.request(Ask, payload);
  const read = (bus: Bus, payload: string) => bus.requestStream(List, payload)[Symbol.asyncIterator]().next();

  describe.each<[string, unknown, (bus: Bus, payload: string) => Promise<unknown>]>([
    ['a call', Respond(Ask, options), request],
    ['a call with timeoutMs', Respond(Ask, { ...options, timeoutMs: WAIT_MS }), request],
    ['a stream', Respond(List, options), read],
    ['an upload', Respond(Store, options), (bus, payload) => bus.upload(Store, payload, ['part'])],
  ])('responds to %s immediately', (_, decorator, send) => {
    async function start(): Promise<Bus> {
      const bus = await system.native([[intercepted(decorator), method.run]]);
      await expect(send(bus, 'a')).rejects.toThrow('Timeout has occurred');
      return bus;
    }

    it('and keeps its slot', async () => {
      const bus = await start();
      await Promise.all([send(bus, 'b'), method.expectAloneBefore('b')]);
    });

    it('and lets a shutdown wait', async () => {
      await start();
      await expectShutdownToWait(system.open.at(-1)!);
    });

    it('and does not repeat it when the shutdown stops waiting', async () => {
      await busInternals(await start()).handlerControl.finishShutdown(50);
      method.release();
      await send(await system.native([[intercepted(decorator), method.run]]), 'b');
      expect(method.started).toEqual(['a', 'b']);
    });
  });

  describe('whose method follows its signal', () => {
    const limit = { timeoutMs: 1_000 };
    const requestWithin = (bus: Bus, payload: string) => bus.request(Ask, payload, limit);
    const follow = async (payload: string, { signal }: Message): Promise<void> => {
      await Promise.race([method.run(payload), once(signal, 'abort')]);
      if (signal.aborted) method.started.push('aborted');
    };

    it.each<[string, unknown, (bus: Bus, payload: string) => Promise<unknown>]>([
      ['the timeoutMs of a call', Respond(Ask, limit), request],
      ['the timeoutMs of a stream', Respond(List, limit), read],
      ['the timeoutMs of an upload', Respond(Store, limit), (bus, payload) => bus.upload(Store, payload, [])],
    ])('still aborts it at %s', async (_, decorator, send) => {
      const bus = await system.native([[intercepted(decorator, [fallsBackToList, timesOut]), follow]]);
      await send(bus, 'a');
      await until('it is aborted', () => method.started.includes('aborted'), 5_000);
    });

    it('lets it pass the deadline after a successful response', async () => {
      const bus = await system.native([[intercepted(Respond(Ask), [detaches]), follow]]);
      expect(await requestWithin(bus, 'a')).toBe('early');
      await delay(limit.timeoutMs + QUIET_MS);
      expect(method.started).toEqual(['a']);
    });
  });

  it('fails the parts that the method of an upload still waits for', async () => {
    let failure: unknown;
    const readAll = (_: string, { parts }: Message & { parts: AsyncIterable<string> }) =>
      parts[Symbol.asyncIterator]()
        .next()
        .catch((reason: unknown) => (failure = reason));
    async function* stalled(): AsyncGenerator<string> {
      yield* await method.run('source');
    }
    const bus = await system.native([[intercepted(Respond(Store)), readAll]]);
    await expect(bus.upload(Store, 'a', stalled())).rejects.toThrow('Timeout has occurred');
    await until('the method ends', () => failure !== undefined);
    expect(failure).toMatchObject({ code: 'ABORTED' });
  });
}

function transportCases(system: System): void {
  describe.each([Transport.RMQ, undefined] as const)('on the transport, with replaces: %s,', (replaces) => {
    async function start(decorator: unknown, drainMs = WAIT_MS) {
      const handler = [intercepted(decorator, [fallsBack, timesOut]), method.run] as const;
      const { app } = await system.serve([handler], { replaces, concurrency: 1, drainMs });
      return { app, client: system.client({ replaces }) };
    }

    it('does not free the slot of an event', async () => {
      const { client } = await start(EventPattern('seen'));
      await lastValueFrom(client.emit('seen', 'a'));
      await until('a run starts', () => method.started.length > 0, WAIT_MS);
      await lastValueFrom(client.emit('seen', 'b'));
      await method.expectAloneBefore('b');
    });

    it('responds immediately, and keeps the slot', async () => {
      const { client } = await start(MessagePattern('get'));
      expect(await lastValueFrom(client.send('get', 'a'))).toBe('early');
      await Promise.all([lastValueFrom(client.send('get', 'b')), method.expectAloneBefore('b')]);
    });

    it('lets a shutdown wait for a request', async () => {
      const { app, client } = await start(MessagePattern('get'));
      await lastValueFrom(client.send('get', 'a'));
      await expectShutdownToWait(app);
    });

    it('does not repeat a request that outlasts drainMs', async () => {
      const { app, client } = await start(MessagePattern('get'), 50);
      await lastValueFrom(client.send('get', 'a'));
      await app.close();
      method.release();
      await start(MessagePattern('get'));
      await lastValueFrom(client.send('get', 'b'));
      expect(method.started).toEqual(['a', 'b']);
    });
  });
}
