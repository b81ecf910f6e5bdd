import 'reflect-metadata';
import { Controller, type INestMicroservice } from '@nestjs/common';
import { ClientKafka, EventPattern, MessagePattern, RpcException, Transport } from '@nestjs/microservices';
import type { MicroserviceOptions } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Delivery } from '@trunkline/bus';
import { type EmbeddedEngine, embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';
import { until } from '@trunkline/test-support';
import { type Observable, from, lastValueFrom, toArray } from 'rxjs';

/** Creates the controller for either transport. `prefix` keeps their topics apart. */
function controller(prefix: string, seen: unknown[]) {
  @Controller()
  class Sums {
    @MessagePattern(`${prefix}.sum`)
    sum(numbers: number[]): { total: number } {
      return { total: numbers.reduce((total, number) => total + number, 0) };
    }

    @MessagePattern(`${prefix}.count`)
    count({ to }: { to: number }): Observable<{ at: number }> {
      return from(Array.from({ length: to }, (_, at) => ({ at })));
    }

    @MessagePattern(`${prefix}.fail`)
    fail(): never {
      throw new RpcException({ code: 'NO_STOCK', message: 'sold out' });
    }

    @EventPattern<string>(`${prefix}.placed`)
    placed(order: { id: number }): void {
      seen.push(order);
    }
  }
  return Sums;
}

const PATTERNS = ['sum', 'count', 'fail', 'placed'];
const seenByNest: unknown[] = [];
const seenByTrunkline: unknown[] = [];
let broker: EmbeddedEngine;
let nest: INestMicroservice;
let trunkline: INestMicroservice;
let nestClient: ClientKafka;
let trunklineClient: TrunklineClient;

async function serve(prefix: string, seen: unknown[], options: MicroserviceOptions): Promise<INestMicroservice> {
  const module = await Test.createTestingModule({ controllers: [controller(prefix, seen)] }).compile();
  const app = module.createNestMicroservice<MicroserviceOptions>(options);
  await app.listen();
  return app;
}

beforeAll(async () => {
  broker = embedded({
    memory: true,
    listeners: 'PLAINTEXT://127.0.0.1:0',
    set: { 'group.initial.rebalance.delay.ms': '0' },
  });
  await broker.start();
  const brokers = [broker.bootstrap!];
  const names = PATTERNS.flatMap((name) => [`nest.${name}`, `ours.${name}`, `ours.${name}.reply`]);
  await broker.ensure([...names, 'spring.replies'].map((channel) => ({ channel, partitions: 2 })));

  const client = { brokers, clientId: 'nest' };
  nest = await serve('nest', seenByNest, {
    transport: Transport.KAFKA,
    options: { client, consumer: { groupId: 'nest' }, subscribe: { fromBeginning: true } },
  });
  trunkline = await serve('ours', seenByTrunkline, {
    strategy: new TrunklineServer({ service: 'ours', engine: kafka({ brokers }) }),
  });
  nestClient = new ClientKafka({ client, consumer: { groupId: 'shop' } });
  for (const name of PATTERNS) nestClient.subscribeToResponseOf(`ours.${name}`);
  await nestClient.connect();
  trunklineClient = new TrunklineClient({ service: 'shop', engine: kafka({ brokers }), timeoutMs: 15_000 });
}, 60_000);

afterAll(async () => {
  await Promise.all([nestClient?.close(), trunklineClient?.close()]);
  await Promise.all([nest?.close(), trunkline?.close()]);
  await broker?.close();
});

describe.each([
  ['a Trunkline client and a Nest Kafka server', 'nest', () => trunklineClient, seenByNest],
  ['a Nest Kafka client and a Trunkline server', 'ours', () => nestClient, seenByTrunkline],
  ['a Trunkline client and a Trunkline server', 'ours', () => trunklineClient, seenByTrunkline],
])('%s', (_name, prefix, client, seen) => {
  const collectReplies = (name: string, data: unknown): Promise<unknown[]> =>
    lastValueFrom(client().send<unknown>(`${prefix}.${name}`, data).pipe(toArray()));

  it('exchange requests and replies', async () => {
    expect(await collectReplies('sum', [1, 2, 3])).toEqual([{ total: 6 }]);
    expect(await collectReplies('count', { to: 3 })).toEqual([{ at: 0 }, { at: 1 }, { at: 2 }]);
  });

  it('propagate errors', async () => {
    await expect(collectReplies('fail', {})).rejects.toEqual({ code: 'NO_STOCK', message: 'sold out' });
  });

  it('deliver events', async () => {
    seen.length = 0;
    await lastValueFrom(client().emit(`${prefix}.placed`, { id: 7 }), { defaultValue: undefined });
    await until('the event has arrived', () => seen.length === 1);
    expect(seen).toEqual([{ id: 7 }]);
  });
});

it('replies to a Spring Kafka caller, which sends a 16-byte correlation id and an int32 reply partition', async () => {
  const correlationId = Uint8Array.from({ length: 16 }, (_, at) => 255 - at);
  const replies: Delivery[] = [];
  const mode = { kind: 'broadcast', partition: 1 } as const;
  const subscription = await broker.subscribe(
    { channels: ['spring.replies'], mode, order: 'none', concurrency: 1, from: 'latest' },
    async (reply) => void replies.push(reply),
  );
  const headers = new Map([
    ['kafka_correlationId', correlationId],
    ['kafka_replyTopic', Buffer.from('spring.replies')],
    ['kafka_replyPartition', Uint8Array.of(0, 0, 0, 1)],
  ]);
  await broker.publish([{ channel: 'ours.sum', value: Buffer.from('[4,5]'), headers }]);
  await until('the reply has arrived', () => replies.length === 1);
  await subscription.close(0);
  expect(Buffer.from(replies[0]!.value!).toString()).toBe('{"total":9}');
  expect([...replies[0]!.headers.get('kafka_correlationId')!]).toEqual([...correlationId]);
});
