import { expect, it } from '@jest/globals';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { wrapEngine } from '@trunkline/bus/engine';
import { json, topic } from '@trunkline/nest';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import type { System } from './system.js';

/** For an engine that routes calls. */
export function partitionCases(system: System): void {
  const partitionsOf = async (pattern: string): Promise<number> => {
    const { listChannels, admin } = wrapEngine(system.engine, {}).capabilities;
    const own = (await listChannels()).filter(({ channel }) => channel.split('.')[0] === pattern);
    return (await Promise.all(own.map(({ channel }) => admin.offsetRanges(channel)))).flat().length;
  };

  it('creates three partitions for a request pattern, whose requests still reach every instance', async () => {
    const busy = new Set<number>();
    for (const instance of [1, 2, 3]) {
      const respond = () => (busy.add(instance), until('every instance has a request', () => busy.size === 3));
      await system.serve(
        [
          [MessagePattern('get'), respond],
          [EventPattern('sold'), () => {}],
        ],
        { concurrency: 1 },
      );
    }
    const client = system.client();
    await Promise.all([1, 2, 3].map((id) => lastValueFrom(client.send('get', id), { defaultValue: 0 })));
    expect({ get: await partitionsOf('get'), sold: await partitionsOf('sold') }).toEqual({ get: 3, sold: 5 });
  });

  it('keeps and reads the partitions of a request pattern that exists, without a warning', async () => {
    await system.native();
    await system.engine.ensure([{ channel: 'get', partitions: 4 }]);
    const { count } = await system.serve([[MessagePattern('get'), (id) => id]]);
    const bus = await system.native();
    for (let key = 0; key < 20; key++) await bus.publish(topic('get', json()), 1, { key: String(key) });
    expect(await lastValueFrom(system.client().send('get', 7))).toBe(7);
    await until('all are handled', () => count('handled') === 21);
    expect({ partitions: await partitionsOf('get'), logs: system.logs }).toEqual({ partitions: 6, logs: [] });
  });
}
