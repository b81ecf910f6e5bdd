import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import type { Message } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { TrunklineClient, type TrunklineContext, TrunklineServer } from './index.js';

it('passes root and cause ids from a pattern handler through the client', async () => {
  const engine = memory();
  const server = new TrunklineServer({ service: 'server', engine, logger: silentLogger });
  const client = new TrunklineClient({ service: 'client', engine });
  const seen: Message[] = [];
  const handler = (next: () => Promise<unknown>) => async (_: unknown, context: TrunklineContext) => {
    seen.push(context.message);
    await next();
    return 'done';
  };
  server.addHandler(
    'placed',
    handler(() => lastValueFrom(client.send('charge', 1))),
    true,
  );
  server.addHandler(
    'charge',
    handler(() => lastValueFrom(client.emit('charged', 1))),
  );
  server.addHandler(
    'charged',
    handler(async () => {}),
    true,
  );
  try {
    await server.listen((error) => expect(error).toBeUndefined());
    await lastValueFrom(client.emit('placed', 1));
    await until('all are handled', () => server.health().lanes.every(({ handled }) => handled === 1));
    const [placed, charge] = seen.map(({ id }) => id);
    expect(seen.map(({ rootId, causeId }) => [rootId, causeId])).toEqual([
      [placed, undefined],
      [placed, placed],
      [placed, charge],
    ]);
  } finally {
    await client.close();
    await server.close();
  }
});
