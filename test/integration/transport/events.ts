import { expect, it } from '@jest/globals';
import {
  EventPattern,
  type KafkaContext,
  MessagePattern,
  type RmqContext,
  RmqRecordBuilder,
  Transport,
} from '@nestjs/microservices';
import { Reject } from '@trunkline/bus';
import { until } from '@trunkline/test-support';
import { setTimeout as sleep } from 'node:timers/promises';
import { lastValueFrom } from 'rxjs';
import type { System } from './system.js';

export function eventCases(system: System): void {
  it.each([
    [{ ordered: true }, {}],
    [{}, { key: 'a' }],
    [{ replaces: undefined, values: 'json', ordered: true }, {}],
  ] as const)(
    'keeps the order of a backlog from a client with %j that emits with %j, and closes',
    async (options, each) => {
      await system.client().connect(); // It keeps the engine open.
      const client = system.client(options);
      const versions = [...Array(50).keys()];
      for (const version of versions) client.emit('updated', version, each);
      await client.close();
      const seen: number[] = [];
      await system.serve([[EventPattern('updated'), (version) => sleep(version % 3).then(() => seen.push(version))]]);
      await until('all have arrived', () => seen.length === 50);
      expect(seen).toEqual(versions);
    },
  );

  it.each([Transport.RMQ, undefined] as const)(
    'retries only the handler that failed, with replaces: %s',
    async (replaces) => {
      const runs = { succeeds: 0, rejects: 0, fails: 0 };
      const { count } = await system.serve(
        [
          [EventPattern('paid'), () => sleep(20).then(() => runs.succeeds++)],
          [EventPattern('paid'), () => Promise.reject(new Reject(`run ${runs.rejects++}`))],
          [EventPattern('paid'), () => Promise.reject(new Error(`run ${runs.fails++}`))],
        ],
        { replaces },
      );
      await lastValueFrom(system.client({ replaces }).emit('paid', {}));
      await until('it is dead-lettered', () => count('deadLettered') === 1);
      expect(runs).toEqual({ succeeds: 1, rejects: 1, fails: 15 });
    },
  );

  it("gives a wildcard the events of another service's @MessagePattern, and none of its requests", async () => {
    await system.serve([[MessagePattern('orders.é'), (id) => id]]);
    const client = system.client({ ordered: true });
    await lastValueFrom(client.send('orders.é', 1));
    await lastValueFrom(client.emit('orders.é', 2));
    await lastValueFrom(client.emit('orders:other', 3));
    const seen: unknown[] = [];
    const note = (id: number, context: RmqContext) => seen.push([context.getPattern(), id]);
    const { count } = await system.serve([[EventPattern('orders.*'), note]], { service: 'audit' });
    await until('both events are finished', () => count('handled') >= 2);
    expect(seen).toEqual([['orders.é', 2]]);
  });

  it("gives each instance's broadcast wildcard all events of a new pattern, and none from before its start", async () => {
    const client = system.client({ replaces: Transport.REDIS, ordered: true });
    await lastValueFrom(client.emit('cache.users', 0));
    const seen: number[][] = [[], []];
    const options = { replaces: Transport.REDIS, broadcast: true, patterns: { refreshMs: 200 } } as const;
    for (const own of seen) await system.serve([[EventPattern('cache.*'), (id) => own.push(id)]], options);
    for (const id of [1, 2, 3]) await lastValueFrom(client.emit('cache.orders', id));
    await until('all have arrived', () => seen.every((own) => own.includes(3)));
    for (const own of seen) expect(own).toEqual([1, 2, 3]);
  });

  it.each([true, false])(
    "gives a wildcard with broadcast: %s the events of its server's @MessagePattern",
    async (broadcast) => {
      const seen: string[] = [];
      await system.serve(
        [
          [EventPattern('orders.*'), () => seen.push('wildcard')],
          [MessagePattern('orders.add'), () => seen.push('exact')],
        ],
        { replaces: Transport.NATS, broadcast },
      );
      await lastValueFrom(system.client({ replaces: Transport.NATS }).emit('orders.add', 1));
      await until('both have run', () => seen.length >= 2);
      expect(seen.toSorted()).toEqual(['exact', 'wildcard']);
    },
  );

  it('warns once about an emit that wildcards skip', async () => {
    const client = system.client();
    for (const pattern of ['visit.book', 'visit.schedule', 'visit.schedule'])
      await lastValueFrom(client.emit(pattern, 1));
    expect(system.logs).toEqual([expect.stringContaining('visit.schedule: wildcards skip this pattern')]);
  });

  it('drops an event whose expiration has passed', async () => {
    const client = system.client();
    for (const expiration of ['1', 600_000])
      await lastValueFrom(client.emit('code', new RmqRecordBuilder(expiration).setOptions({ expiration }).build()));
    await sleep(5);
    const seen: unknown[] = [];
    const { count } = await system.serve([[EventPattern('code'), (data) => seen.push(data)]]);
    await until('both are finished', () => count('expired') + count('handled') === 2);
    expect(seen).toEqual([600_000]);
  });

  it("follows a Kafka record's partition, and fails only the record whose partition is invalid", async () => {
    const seen: number[] = [];
    const client = system.client({ replaces: undefined });
    await (await client.connect()).ensure([{ channel: 'moved', partitions: 4 }]);
    const note = (at: string, context: KafkaContext) => (seen[Number(at)] = context.getPartition());
    const { count } = await system.serve([[EventPattern('moved'), note]], { replaces: undefined });
    const sent = [3, 0, 2, 4, -1, 'eu'].map((partition, value) =>
      lastValueFrom(client.emit('moved', { key: 'a', value, partition })),
    );
    const rejected = { reason: { message: expect.stringContaining('partition') } };
    const stored = { status: 'fulfilled' };
    expect(await Promise.allSettled(sent)).toMatchObject([stored, stored, stored, rejected, rejected, rejected]);
    await until('all have arrived', () => count('handled') === 3);
    expect(seen).toEqual([3, 0, 2]);
  });
}
