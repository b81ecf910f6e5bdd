// Handlers whose interceptors fail while their method is running.
import { describe, expect, it } from '@jest/globals';
import { Catch, type NestInterceptor, UseFilters, UseGuards, UseInterceptors, applyDecorators } from '@nestjs/common';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { type Bus, type Interceptor, type Message, Respond, RetryLater, Subscribe, Work } from '@trunkline/nest';
import { call, fixed, json, queue, topic } from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { TimeoutError, catchError, lastValueFrom, of, retry, timeout } from 'rxjs';
import type { System } from './transport/system.js';

const WAIT_MS = 30_000;
const text = json<string>();
const twice = { attempts: 2, backoff: fixed(1) };
const Jobs = queue('jobs', text, { retry: twice });
const Events = topic('events', text);
const Ask = call('ask', { request: text, reply: text, timeoutMs: WAIT_MS });
const List = call.stream('list', { request: text, item: text, timeoutMs: WAIT_MS });
const Store = call.upload('store', { request: text, part: text, reply: text, timeoutMs: WAIT_MS });

const timesOut: NestInterceptor = { intercept: (_, next) => next.handle().pipe(timeout(50)) };
const triesThrice: NestInterceptor = { intercept: (_, next) => next.handle().pipe(timeout(300), retry(2)) };
const intercepted = (decorator: unknown, interceptor = timesOut): MethodDecorator =>
  applyDecorators(UseInterceptors(interceptor), decorator as MethodDecorator);

@Catch(TimeoutError)
class IgnoresTimeouts {
  catch() {
    return of('ignored');
  }
}

const swallows: Interceptor = (next) => (exchange) => next(exchange).catch(() => {});
const triesTwice: Interceptor = (run) => (exchange) => run(exchange).catch(() => run(exchange));
const replacesSignal: Interceptor = (next) => (exchange) =>
  next({ ...exchange, signal: AbortSignal.any([exchange.signal]) });

type Argument = Message | Message[] | { message: Message };
const signalOf = (argument: Argument): AbortSignal =>
  (Array.isArray(argument) ? argument[0]! : 'message' in argument ? argument.message : argument).signal;

/** A method whose dependency never responds. It returns when its signal is aborted. */
function hanging() {
  const reasons: unknown[] = [];
  const run = async (_: unknown, argument: Argument): Promise<void> => {
    const signal = signalOf(argument);
    await once(signal, 'abort');
    reasons.push(signal.reason);
  };
  return { reasons, run };
}

const ABORT_REASON = expect.objectContaining({ code: 'TIMED_OUT', cause: expect.any(TimeoutError) });
const laneOf = (bus: Bus) => bus.health().lanes[0]!;
const enqueue = (bus: Bus) => bus.enqueue(Jobs, 'a');
const publish = (bus: Bus) => bus.publish(Events, 'a');

async function expectDeadLetter(bus: Bus): Promise<void> {
  await until('it is settled', () => laneOf(bus).deadLettered + laneOf(bus).handled > 0, WAIT_MS);
  expect(laneOf(bus)).toMatchObject({ handled: 0, retried: 1, repeated: 0, deadLettered: 1 });
  const [letter] = await Array.fromAsync(bus.deadLetters(laneOf(bus).group!).list());
  expect(JSON.stringify(letter)).toContain('Timeout has occurred');
  expect(JSON.stringify(letter)).not.toContain('interceptors');
}

export function failedInterceptorCases(system: System): void {
  describe('interceptors that fail before the method ends', () => {
    messageCases(system);
    retryCases(system);
    requestCases(system);
  });
}

function messageCases(system: System): void {
  it.each<[string, unknown, (bus: Bus) => Promise<unknown>]>([
    ['a job', Work(Jobs), enqueue],
    ['a job with timeoutMs', Work(Jobs, { timeoutMs: WAIT_MS }), enqueue],
    ['a batch', Work(Jobs, { batch: { size: 1 } }), enqueue],
    ['an event', Subscribe(Events, { retry: twice }), publish],
    ['a job whose error the bus swallows', Work(Jobs, { interceptors: [swallows] }), enqueue],
    ['such a job with a replaced signal', Work(Jobs, { interceptors: [swallows, replacesSignal] }), enqueue],
    ['such an event', Subscribe(Events, { interceptors: [swallows], retry: twice }), publish],
    [
      'a job whose filter ignores the error',
      applyDecorators(UseFilters(IgnoresTimeouts), Work(Jobs) as never),
      enqueue,
    ],
  ])('abort %s, which fails with their error and uses an attempt', async (_, decorator, send) => {
    const { reasons, run } = hanging();
    const bus = await system.native([[intercepted(decorator), run]]);
    await send(bus);
    await expectDeadLetter(bus);
    expect(reasons).toEqual([ABORT_REASON, ABORT_REASON]);
  });

  it('count the attempt of a method that asks for a later retry when it is aborted', async () => {
    const postpone = (_: string, { signal }: Message) =>
      once(signal, 'abort').then(() => Promise.reject(new RetryLater(0)));
    const bus = await system.native([[intercepted(Work(Jobs)), postpone]]);
    await enqueue(bus);
    await expectDeadLetter(bus);
  });

  it('leave the outcome to a filter if the method cannot have noticed', async () => {
    const decorator = applyDecorators(UseFilters(IgnoresTimeouts), intercepted(Work(Jobs)));
    const bus = await system.native([[decorator, () => delay(200)]]);
    await enqueue(bus);
    await until('it is settled', () => laneOf(bus).deadLettered + laneOf(bus).handled > 0, WAIT_MS);
    expect(laneOf(bus)).toMatchObject({ handled: 1, retried: 0 });
  });

  it.each<[string, Interceptor[], (signal: AbortSignal) => Promise<unknown>]>([
    ['the method cannot have noticed', [swallows], () => delay(200)],
    ['its second try succeeds', [triesTwice], (signal) => once(signal, 'abort')],
    ['its second try succeeds with a replaced signal', [triesTwice, replacesSignal], (signal) => once(signal, 'abort')],
  ])('leave the outcome to an interceptor of the bus if %s', async (_, interceptors, firstTry) => {
    let tries = 0;
    const run = async (_: string, { signal }: Message) => {
      if (++tries === 1) await firstTry(signal);
    };
    const bus = await system.native([[intercepted(Work(Jobs, { interceptors })), run]]);
    await enqueue(bus);
    await until('it is settled', () => laneOf(bus).deadLettered + laneOf(bus).handled > 0, WAIT_MS);
    expect(laneOf(bus)).toMatchObject({ handled: 1, retried: 0 });
  });

  it.each([Transport.RMQ, undefined] as const)(
    'fail an event of the transport whose error the bus swallows, although a later handler succeeds (replaces: %s)',
    async (replaces) => {
      const options = { replaces, retry: twice, interceptors: [swallows] };
      const slowGuard = UseGuards({ canActivate: () => delay(200, true) });
      const { count } = await system.serve(
        [
          [intercepted(EventPattern('seen')), hanging().run],
          [applyDecorators(slowGuard, intercepted(EventPattern('seen'))), () => {}],
        ],
        options,
      );
      await lastValueFrom(system.client({ replaces }).emit('seen', 'a'));
      await until('it is settled', () => count('deadLettered') + count('handled') > 0, WAIT_MS);
      expect([count('retried'), count('deadLettered')]).toEqual([1, 1]);
    },
  );

  it('fail a whole batch that stopped on the signal of its first job, although the bus swallows the error', async () => {
    const decorator = Work(Jobs, {
      interceptors: [swallows],
      batch: { size: 3, waitMs: WAIT_MS },
      retry: { attempts: 1 },
    });
    const bus = await system.native([[intercepted(decorator), hanging().run]]);
    await Promise.all([enqueue(bus), enqueue(bus), enqueue(bus)]);
    await until('all are settled', () => laneOf(bus).deadLettered + laneOf(bus).handled === 3, WAIT_MS);
    expect(laneOf(bus)).toMatchObject({ handled: 0, deadLettered: 3 });
  });

  it('fail a job whose second try is refused by a guard, although the bus swallows both errors', async () => {
    let tries = 0;
    const work = intercepted(Work(Jobs, { interceptors: [swallows, triesTwice] }));
    const bus = await system.native([
      [applyDecorators(UseGuards({ canActivate: () => ++tries % 2 === 1 }), work), hanging().run],
    ]);
    await enqueue(bus);
    await expectDeadLetter(bus);
  });

  it('abort a method that starts after the failure, so that a filter cannot acknowledge its job', async () => {
    const startsLate: NestInterceptor = {
      intercept: async (_, next) => of(await delay(150).then(() => lastValueFrom(next.handle()))),
    };
    const seen: boolean[] = [];
    const decorator = applyDecorators(
      UseFilters(IgnoresTimeouts),
      UseInterceptors(timesOut, startsLate),
      Work(Jobs) as never,
    );
    const bus = await system.native([[decorator, (_: string, { signal }: Message) => void seen.push(signal.aborted)]]);
    await enqueue(bus);
    await expectDeadLetter(bus);
    expect(seen).toEqual([true, true]);
  });

  it.each<[string, NestInterceptor, string]>([
    ['ignores its signal', timesOut, 'it must observe message.signal'],
    [
      'outlasts a timeout with a fallback',
      {
        intercept: (_, next) =>
          next.handle().pipe(
            timeout(50),
            catchError(() => of('early')),
          ),
      },
      'only timeoutMs aborts its signal',
    ],
  ])('make health down while a method %s', async (_, interceptor, remedy) => {
    const released = Promise.withResolvers<void>();
    const bus = await system.native([[intercepted(Work(Jobs), interceptor), () => released.promise]]);
    await enqueue(bus);
    await until('it is down', () => bus.health().status === 'down', 5_000).finally(() => {
      const { reason } = laneOf(bus);
      released.resolve();
      expect(reason).toMatch(new RegExp(`outlasted its interceptors.*${remedy}`));
    });
    await until('it is up', () => bus.health().status === 'up');
  });

  it.each([Transport.RMQ, undefined] as const)(
    'abort an event of the transport once its other handler has ended (replaces: %s)',
    async (replaces) => {
      const [{ reasons, run }, others] = [hanging(), [] as boolean[]];
      const other = async (_: unknown, context: Argument) => {
        const signal = signalOf(context);
        others.push(await delay(200).then(() => signal.aborted));
      };
      const failing = applyDecorators(UseFilters(IgnoresTimeouts), intercepted(EventPattern('seen')));
      const { count } = await system.serve(
        [
          [failing, run],
          [EventPattern('seen') as MethodDecorator, other],
        ],
        { replaces, retry: twice },
      );
      await lastValueFrom(system.client({ replaces }).emit('seen', 'a'));
      await until('it is settled', () => count('deadLettered') + count('handled') > 0, WAIT_MS);
      expect({ reasons, others, deadLetters: count('deadLettered') }).toEqual({
        reasons: [ABORT_REASON, ABORT_REASON],
        others: [false],
        deadLetters: 1,
      });
    },
  );
}

function retryCases(system: System): void {
  it('do not abort between the tries of retry(), and start a try only after the earlier one', async () => {
    const steps: string[] = [];
    const run = async (_: string, { signal }: Message) => {
      steps.push('start');
      if (steps.length === 1) await delay(400);
      steps.push(signal.aborted ? 'aborted' : 'end');
    };
    const bus = await system.native([[intercepted(Work(Jobs), triesThrice), run]]);
    await enqueue(bus);
    await until('it is handled', () => laneOf(bus).handled > 0, WAIT_MS);
    expect({ steps, retried: laneOf(bus).retried }).toEqual({ steps: ['start', 'end', 'start', 'end'], retried: 0 });
  });

  it('abort after the last try, and skip the tries that were waiting', async () => {
    const { reasons, run } = hanging();
    const bus = await system.native([[intercepted(Work(Jobs), triesThrice), run]]);
    await enqueue(bus);
    await expectDeadLetter(bus);
    expect(reasons).toHaveLength(2);
  });

  it('let a later try respond to a call', async () => {
    const released = Promise.withResolvers<string>();
    let tries = 0;
    const run = () => (++tries === 1 ? released.promise : 'second');
    const bus = await system.native([[intercepted(Respond(Ask), triesThrice), run]]);
    expect(await bus.request(Ask, 'a').finally(() => released.resolve('first'))).toBe('second');
  });
}

function requestCases(system: System): void {
  it.each<[string, unknown, (bus: Bus) => Promise<unknown>]>([
    ['a call', Respond(Ask), (bus) => bus.request(Ask, 'a')],
    ['a stream', Respond(List), (bus) => bus.requestStream(List, 'a').next()],
    ['an upload', Respond(Store), (bus) => bus.upload(Store, 'a', [])],
  ])('abort %s, whose caller gets their error', async (_, decorator, send) => {
    const { reasons, run } = hanging();
    await expect(send(await system.native([[intercepted(decorator), run]]))).rejects.toThrow('Timeout has occurred');
    await until('it is aborted', () => reasons.length > 0, 5_000);
    expect(reasons).toEqual([ABORT_REASON]);
  });

  it.each([Transport.RMQ, undefined] as const)(
    "abort a request of the transport, whose caller gets its filter's response (replaces: %s)",
    async (replaces) => {
      const { reasons, run } = hanging();
      const decorator = applyDecorators(UseFilters(IgnoresTimeouts), intercepted(MessagePattern('get')));
      await system.serve([[decorator, run]], { replaces });
      expect(await lastValueFrom(system.client({ replaces }).send('get', 'a'))).toBe('ignored');
      await until('it is aborted', () => reasons.length > 0, 5_000);
      expect(reasons).toEqual([ABORT_REASON]);
    },
  );
}
