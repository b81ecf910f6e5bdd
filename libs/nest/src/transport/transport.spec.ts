import 'reflect-metadata';
import { Controller, type INestApplication, Inject, Injectable, Module } from '@nestjs/common';
import {
  ClientProxy,
  ClientsModule,
  Ctx,
  EventPattern,
  KafkaContext,
  KafkaRetriableException,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from '@nestjs/microservices';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { EMPTY, type Observable, concat, from, interval, lastValueFrom, of, take, toArray } from 'rxjs';
import { Reject, fixed } from '../index.js';
import { TrunklineClient, TrunklineContext, TrunklineServer, type TrunklineServerOptions } from './index.js';

const seen: unknown[] = [];

/** An ordinary Nest controller. Only the context of the last handler is specific to Trunkline. */
@Controller()
class Orders {
  failures = 0;

  @MessagePattern('sum')
  sum(@Payload() numbers: number[]): number {
    return numbers.reduce((total, number) => total + number, 0);
  }

  @MessagePattern({ cmd: 'greet', who: 'all' })
  async greet(name: string): Promise<{ greeting: string }> {
    return { greeting: `hello ${name}` };
  }

  @MessagePattern('count', Transport.KAFKA)
  count(to: string): Observable<number> {
    return from(Array.from({ length: Number(to) }, (_, index) => index + 1));
  }

  @MessagePattern('ticks')
  ticks(): Observable<number> {
    return concat(interval(1).pipe(take(3)), EMPTY);
  }

  @MessagePattern('nothing')
  nothing(): Observable<never> {
    return EMPTY;
  }

  @MessagePattern('null')
  null(): Observable<string | null> {
    return of('a', null);
  }

  @MessagePattern('rejected')
  rejected(): never {
    throw new RpcException({ code: 'NO_STOCK', message: 'sold out' });
  }

  @MessagePattern('broken')
  broken(): never {
    throw new Error('a secret');
  }

  @MessagePattern('third-time')
  thirdTime(): string {
    this.failures += 1;
    if (this.failures < 3) throw new KafkaRetriableException('again');
    return `after ${this.failures}`;
  }

  @EventPattern<string>('placed')
  placed(@Payload() order: { id: number }, @Ctx() context: KafkaContext): void {
    const { headers } = context.getMessage();
    seen.push([order.id, context.getTopic(), context.getPartition() >= 0, headers?.['tenant']]);
  }

  @EventPattern<RegExp>(/^audit\.|^placed$/)
  audit(@Payload() data: string, @Ctx() context: KafkaContext): void {
    seen.push([data, context.getTopic()]);
  }

  @MessagePattern<RegExp>(/^echo\./)
  echo(@Payload() data: string, @Ctx() context: KafkaContext): string {
    return `${context.getTopic()} ${data}`;
  }

  @EventPattern<string>('fails')
  fails(@Payload() how: string, @Ctx() context: TrunklineContext): void {
    seen.push([how, context.message.attempt]);
    if (how === 'reject') throw new RpcException(new Reject('never'));
    throw new RpcException(how);
  }
}

@Injectable()
class Shop {
  constructor(@Inject('ORDERS') readonly orders: ClientProxy) {}
}

let app: INestApplication;
let shop: ClientProxy;
let server: TrunklineServer;
let store: MemoryStore;

async function start(options: Partial<TrunklineServerOptions> = {}, timeoutMs = 5_000): Promise<void> {
  const engine = memory({ store });
  const registered = { name: 'ORDERS', customClass: TrunklineClient, options: { service: 'shop', engine, timeoutMs } };
  @Module({ imports: [ClientsModule.register([registered])], controllers: [Orders], providers: [Shop] })
  class App {}
  const module = await Test.createTestingModule({ imports: [App] }).compile();
  app = module.createNestApplication(new FastifyAdapter());
  server = new TrunklineServer({ service: 'orders', engine, retry: { attempts: 3, backoff: fixed(1) }, ...options });
  app.connectMicroservice({ strategy: server });
  await app.startAllMicroservices();
  shop = app.get(Shop).orders;
}

beforeEach(() => {
  seen.length = 0;
  store = new MemoryStore();
});
afterEach(() => app.close());

describe('unchanged Nest controllers and clients', () => {
  beforeEach(() => start());
  const all = (pattern: unknown, data: unknown = ''): Promise<unknown[]> =>
    lastValueFrom(shop.send<unknown>(pattern, data).pipe(toArray()));

  it('exchange requests and responses with patterns of any form', async () => {
    expect(await all('sum', [1, 2, 3])).toEqual(['6']); // Numbers arrive as strings, as with Nest's Kafka transport.
    expect(await all({ who: 'all', cmd: 'greet' }, 'Ada')).toEqual([{ greeting: 'hello Ada' }]);
  });

  it('receive every value of an observable, and no extra value at its end', async () => {
    expect(await all('count', 4)).toEqual(['1', '2', '3', '4']);
    expect(await all('ticks')).toEqual(['0', '1', '2']);
    expect(await all('nothing')).toEqual([]);
    expect(await all('null')).toEqual(['a', null]);
  });

  it("receive errors in Nest's format", async () => {
    await expect(all('rejected')).rejects.toEqual({ code: 'NO_STOCK', message: 'sold out' });
    await expect(all('broken')).rejects.toEqual({ status: 'error', message: 'Internal server error' });
    expect(await all('third-time')).toEqual(['after 3']);
  });

  it('deliver events with their context and headers', async () => {
    await lastValueFrom(shop.emit('placed', { key: 'k', value: { id: 7 }, headers: { tenant: 'acme' } }));
    await until('the event arrived', () => seen.length === 1);
    expect(seen).toEqual([[7, 'placed', true, 'acme']]);
  });

  it('retry a failed event and then dead-letter it, and dead-letter a Reject immediately', async () => {
    shop.emit('fails', 'text');
    await until('three attempts', () => server.health().lanes.some(({ deadLettered }) => deadLettered === 1));
    shop.emit('fails', 'reject');
    await until('one attempt', () => server.health().lanes.some(({ deadLettered }) => deadLettered === 2));
    expect(seen).toEqual([
      ['text', 1],
      ['text', 2],
      ['text', 3],
      ['reject', 1],
    ]);
    const errors: string[] = [];
    for await (const { error } of server.bus.deadLetters('fails.orders').list()) errors.push(error.text);
    expect(errors).toEqual(['text', 'never']);
  });
});

describe('patterns that are regular expressions', () => {
  it('receive the events and requests of new topics, unless a topic has its own handler', async () => {
    await start({ patterns: { refreshMs: 10 } });
    await lastValueFrom(shop.emit('audit.logins', 'ann'), { defaultValue: undefined });
    await until('the first event', () => seen.length === 1);
    await lastValueFrom(shop.emit('placed', { id: 1 }), { defaultValue: undefined });
    await until('the second event', () => seen.length === 2);
    expect(seen).toEqual([
      ['ann', 'audit.logins'],
      [1, 'placed', true, undefined],
    ]);
    expect(await lastValueFrom(shop.send('echo.one', 'hello'))).toBe('echo.one hello');
  });
});
