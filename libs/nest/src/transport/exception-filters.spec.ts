import 'reflect-metadata';
import { type ArgumentsHost, Catch, Controller, type INestMicroservice } from '@nestjs/common';
import { InternalServerErrorException } from '@nestjs/common';
import { BaseRpcExceptionFilter, EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { lastValueFrom, of, throwError } from 'rxjs';
import { Reject, RetryLater, fixed } from '../index.js';
import { TrunklineClient, TrunklineServer } from './index.js';

let runs: Record<string, number>;
let warnings: string[];
let app: INestMicroservice;
let server: TrunklineServer;
let client: TrunklineClient;
afterEach(async () => {
  await client.close();
  await app.close();
});

function run(kind: string): void {
  const count = (runs[kind] = (runs[kind] ?? 0) + 1);
  if (kind === 'reject') throw new Reject('no such order');
  if (kind === 'wrapped') throw new RpcException(new Reject('no such customer'));
  if (kind === 'error') throw new Error('card declined');
  if (count < 4) throw new RetryLater(1); // More often than the retry policy allows.
}

@Controller()
class Orders {
  @EventPattern<string>('event')
  event(kind: string): void {
    run(kind);
  }
  @MessagePattern('request')
  request(kind: string): void {
    run(kind);
  }
}

async function start(filter?: object): Promise<void> {
  [runs, warnings] = [{}, []];
  const engine = memory();
  server = new TrunklineServer({ service: 'orders', engine, retry: { attempts: 2, backoff: fixed(1) } });
  client = new TrunklineClient({ service: 'shop', engine });
  const module = await Test.createTestingModule({ controllers: [Orders] }).compile();
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  app = module.createNestMicroservice({ strategy: server, logger });
  if (filter !== undefined) app.useGlobalFilters(filter as never);
  await app.listen();
}

async function outcomesWith(filter?: object) {
  await start(filter);
  for (const kind of ['reject', 'wrapped', 'later', 'error']) await lastValueFrom(client.emit('event', kind));
  await until('every event is settled', () =>
    server.health().lanes.some(({ handled, deadLettered }) => handled + deadLettered === 4),
  );
  const dead: string[] = [];
  for await (const { error } of server.bus.deadLetters('event.orders').list()) dead.push(error.text);
  return { runs, dead: dead.toSorted() };
}

const respond = (error: Error, host: ArgumentsHost) => host.switchToHttp().getResponse().status(500).json(error);

describe('an event handler', () => {
  it.each([
    ['is absent', undefined],
    ['crashes', { catch: respond }],
    ['crashes asynchronously', { catch: async (error: Error, host: ArgumentsHost) => respond(error, host) }],
    ['returns the exception', { catch: (error: Error) => error }],
    ['emits another error as a value', { catch: () => of(new Error('masked')) }],
    ['resolves with nothing', { catch: async () => {} }],
    ['emits a generic error', { catch: () => throwError(() => new InternalServerErrorException()) }],
    ["extends Nest's default filter", new (class extends BaseRpcExceptionFilter {})()],
  ])('keeps its outcome and its error if a catch-all filter %s', async (_, filter) => {
    expect(await outcomesWith(filter)).toEqual({
      runs: { reject: 1, wrapped: 1, later: 4, error: 2 },
      dead: ['card declined', 'no such customer', 'no such order'],
    });
  });

  it('has its errors handled by a catch-all filter, but not its outcomes', async () => {
    expect(await outcomesWith({ catch: () => of('handled') })).toEqual({
      runs: { reject: 1, wrapped: 1, later: 4, error: 1 },
      dead: ['no such customer', 'no such order'],
    });
  });

  it('passes an outcome to a filter that names its class', async () => {
    @Catch(Reject)
    class Forgiving {
      catch = () => of('handled');
    }
    expect((await outcomesWith(new Forgiving())).dead).toEqual(['card declined']);
  });
});

describe('a request handler', () => {
  const request = (kind: string) => lastValueFrom(client.send('request', kind));

  it("responds with Nest's default error if its filter crashes, and logs the crash once", async () => {
    await start({ catch: respond });
    await expect(request('error')).rejects.toEqual({ status: 'error', message: 'Internal server error' });
    await expect(request('error')).rejects.toEqual({ status: 'error', message: 'Internal server error' });
    await expect(request('wrapped')).rejects.toEqual({ status: 'error', message: 'no such customer' });
    expect(warnings).toEqual([expect.stringMatching(/exception filter of the handler for request failed.*status/)]);
  });

  it('fails if its filter returns the exception', async () => {
    await start({ catch: (error: Error) => error });
    await expect(request('error')).rejects.toEqual({ status: 'error', message: 'Internal server error' });
  });

  it('responds with the error that an RPC filter emits', async () => {
    await start({ catch: ({ message }: Error) => throwError(() => ({ code: 'DECLINED', message })) });
    await expect(request('error')).rejects.toEqual({ code: 'DECLINED', message: 'card declined' });
  });
});
