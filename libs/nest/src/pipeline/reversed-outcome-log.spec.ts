import 'reflect-metadata';
import { type CallHandler, Catch, Controller, Injectable, type Provider, Scope, UseInterceptors } from '@nestjs/common';
import { APP_FILTER, APP_INTERCEPTOR } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { setTimeout as delay } from 'node:timers/promises';
import { catchError, firstValueFrom, lastValueFrom, map, of, retry, throwError, timeout } from 'rxjs';
import { Bus, Reject, Respond, TrunklineModule, Work, call, json, queue } from '../index.js';
import { TrunklineClient, TrunklineServer } from '../transport/index.js';

const Jobs = queue('jobs', json<string>(), { retry: { attempts: 1 } });
const Ask = call('ask', { request: json<string>(), reply: json<void>() });
const HIDES = 'a failure of Handlers.run into a success';
const FAILS = 'a success of Handlers.run into a failure';

const open: { close(): unknown }[] = [];
const warnings: string[] = [];
const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
const reversals = (): string[] => warnings.filter((text) => text.includes(' turned '));
afterEach(async () => {
  for (const each of open.splice(0)) await each.close();
  warnings.length = 0;
});

class Envelope {
  intercept = (_: unknown, next: CallHandler) => next.handle().pipe(catchError(() => of({ ok: false })));
}
class AccessLog {
  intercept = (_: unknown, next: CallHandler) => next.handle().pipe(map((response) => response.headers.host));
}
class AsyncAccessLog {
  intercept = async (_: unknown, next: CallHandler) => of((await firstValueFrom(next.handle())).headers.host);
}
class Timeout {
  intercept = (_: unknown, next: CallHandler) => next.handle().pipe(timeout(1));
}
class Fallback {
  intercept = (_: unknown, next: CallHandler) => next.handle().pipe(timeout({ first: 1, with: () => of('cached') }));
}
class Retry {
  intercept = (_: unknown, next: CallHandler) => next.handle().pipe(retry(1));
}
class Bystander {
  intercept = (_: unknown, next: CallHandler) => next.handle();
}
@Catch(RangeError)
class Forgiving {
  catch = () => of('handled');
}
class Reporting {
  catch = (error: unknown) => throwError(() => error);
}

@Controller()
class Handlers {
  #runs = 0;

  @Work(Jobs, { concurrency: 1 })
  @Respond(Ask)
  @EventPattern<string>('event')
  async run(outcome: string): Promise<void> {
    await delay(20);
    if (outcome === 'rejects') throw new Reject('no such order');
    if (outcome === 'crashes') throw new TypeError('not a function');
    if (outcome === 'fails' || (outcome === 'fails once' && this.#runs++ === 0)) throw new RangeError('declined');
  }

  @MessagePattern('request')
  request(outcome: string): Promise<unknown> {
    return this.run(outcome);
  }
}

function asGlobal(useClass: new () => object, scope = Scope.DEFAULT): Provider {
  return { provide: 'catch' in new useClass() ? APP_FILTER : APP_INTERCEPTOR, useClass, scope };
}

/** The option turns guards off, which lets interceptors and filters run without naming them. */
async function start(providers: Provider[], options = {}): Promise<Bus> {
  const imports = [
    TrunklineModule.forRoot({ service: 'shop', engine: memory(), globalEnhancers: { guards: false }, ...options }),
  ];
  const app = await Test.createTestingModule({ imports, providers }).setLogger(logger).compile();
  open.push(await app.init());
  return app.get(Bus);
}

async function sendTwice(bus: Bus, send: () => Promise<unknown>): Promise<void> {
  await Promise.all([send(), send()]);
  await until('both are settled', () => bus.health().lanes.some((lane) => lane.handled + lane.deadLettered === 2));
}

const SENDERS = {
  async jobs(globals: Provider[], outcome: string, options = {}): Promise<void> {
    const bus = await start([Handlers, ...globals], options);
    await sendTwice(bus, () => bus.enqueue(Jobs, outcome));
  },
  async calls(globals: Provider[], outcome: string, options = {}): Promise<void> {
    const bus = await start([Handlers, ...globals], options);
    await Promise.allSettled([bus.request(Ask, outcome), bus.request(Ask, outcome)]);
    await bus.drain(5_000);
  },
  async 'events of the transport'(providers: Provider[], outcome: string, options = {}): Promise<void> {
    const engine = memory();
    const strategy = new TrunklineServer({ service: 'shop', engine, retry: { attempts: 1 }, ...options });
    const client = new TrunklineClient({ service: 'web', engine });
    const module = await Test.createTestingModule({ controllers: [Handlers], providers }).compile();
    const app = module.createNestMicroservice({ strategy, logger });
    open.push(client, app);
    await app.listen();
    await lastValueFrom(client.send('request', outcome)).catch(() => {}); // Its outcome is Nest's, so it logs nothing.
    await sendTwice(strategy.bus, () => lastValueFrom(client.emit('event', outcome)));
  },
};

describe.each(Object.entries(SENDERS))('the warning of a reversed outcome, for %s,', (_, send) => {
  it.each([
    [Envelope, 'fails', HIDES, Scope.DEFAULT],
    [Envelope, 'fails', HIDES, Scope.REQUEST],
    [Fallback, 'fails', HIDES, Scope.DEFAULT],
    [Forgiving, 'fails', HIDES, Scope.DEFAULT],
    [Forgiving, 'fails', HIDES, Scope.REQUEST],
    [AccessLog, 'succeeds', FAILS, Scope.DEFAULT],
    [AsyncAccessLog, 'succeeds', FAILS, Scope.DEFAULT],
    [Timeout, 'succeeds', FAILS, Scope.DEFAULT],
  ])('names only %p, once, when the method %s (%#)', async (type, outcome, text, scope) => {
    await send([asGlobal(Bystander), asGlobal(type, scope), asGlobal(Bystander)], outcome);
    expect(reversals()).toEqual([expect.stringContaining(`${type.name} turned ${text}`)]);
  });

  it.each([
    [Envelope, 'succeeds', undefined],
    [Timeout, 'fails', undefined],
    [Retry, 'fails once', undefined],
    [Reporting, 'fails', undefined],
    [Forgiving, 'crashes', undefined],
    [Envelope, 'fails', true],
    [Envelope, 'fails', { interceptors: true }],
    [Forgiving, 'fails', { filters: true }],
  ])('is not logged for %p when the method %s, with the option %j', async (type, outcome, globalEnhancers) => {
    await send([asGlobal(type)], outcome, globalEnhancers && { globalEnhancers });
    expect(reversals()).toEqual([]);
  });

  it('is logged if the option enables only another kind', async () => {
    await send([asGlobal(Envelope)], 'fails', { globalEnhancers: { guards: true } });
    expect(reversals()).toHaveLength(1);
  });
});

it('warns of a swallowed Reject only on the transport, where it is not kept', async () => {
  await SENDERS.jobs([asGlobal(Envelope)], 'rejects');
  expect(reversals()).toEqual([]);
  await SENDERS['events of the transport']([asGlobal(Envelope)], 'rejects');
  expect(reversals()).toHaveLength(1);
});

it("does not blame a global interceptor for a handler's own", async () => {
  @Injectable()
  @UseInterceptors(Envelope)
  class Tolerant extends Handlers {}
  const bus = await start([Tolerant, asGlobal(Bystander)]);
  await sendTwice(bus, () => bus.enqueue(Jobs, 'fails'));
  expect(reversals()).toEqual([]);
});

it('does not advise turning off a filter that crashes, because it may report errors', async () => {
  class HttpFilter {
    catch = () => Promise.reject(new TypeError('status is not a function'));
  }
  await SENDERS.jobs([asGlobal(HttpFilter)], 'fails');
  expect(warnings[0]).toContain('docs/existing-app.md');
  expect(warnings[0]).not.toContain('filters: false');
});
